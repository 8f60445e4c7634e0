/* The auth callout service decides whether a client comes in. Meanwhile the client is not read. */
#include "auth/callout_call.h"
#include "front/client/client_private.h"

void client_finish_callout(Client *client) {
    Clients *clients = client->clients;
    Buf why = {0};
    Slice missing = {0};
    const AuthUser *user =
        callout_call_user(client->callout, clients->home, clients->credentials, &missing, &why);
    if (missing.len > 0 && clients->directory.ask) {
        clients->directory.ask(clients->directory.cookie, clients->home, client->cid, missing);
    } else if (user) {
        callout_call_free(client->callout);
        client->callout = NULL;
        conn_resume_reading(&client->conn, PAUSE_LOGIN);
        client_connect_as(client, user);
    } else {
        client_log_refusal(client, buf_text(&why));
        client_report_refusal(client, CLOSE_AUTH_FAILURE, callout_call_account(client->callout),
                              buf_text(&why));
        callout_call_free(client->callout);
        client->callout = NULL;
        conn_resume_reading(&client->conn, PAUSE_LOGIN);
        client_end_login(client, CLOSE_AUTH_FAILURE);
    }
    buf_done(&why);
}

static void on_done(void *cookie) {
    client_finish_callout(cookie);
}

bool client_ask_callout(Client *client, const AuthClaim *claim, Slice issuer) {
    Clients *clients = client->clients;
    const ClientOptions *options = clients->options;
    const CalloutAsk ask = {.keys = options->keys,
                            .server_name = options->server_name,
                            .server_host = options->host,
                            .server_version = options->version,
                            .server_cluster = options->cluster,
                            .server_tags = options->tags,
                            .server_tag_count = options->tag_count,
                            .claim = *claim,
                            .name = client_name(client),
                            .lang = client_lang(client),
                            .version = client_version(client),
                            .protocol = client->protocol_level,
                            .codec = client->conn.codec,
                            .mqtt_id = client_mqtt_id(client),
                            .connection = client->cid};
    client->callout = callout_call_new(clients->home, clients->credentials, issuer, &ask,
                                       options->auth_timeout_ns);
    if (!client->callout)
        return false;
    conn_pause_reading(&client->conn, PAUSE_LOGIN);
    callout_call_send(client->callout, clients->home, on_done, client);
    return true;
}
