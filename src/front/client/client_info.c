/* Writes INFO. */
#include "auth/callout.h"
#include "base/log.h"
#include "front/client/client_private.h"
#include "proto/json_members.h"

static void write_info(const Client *client, InfoKind kind, Buf *out) {
    const Clients *clients = client->clients;
    const ClientOptions *options = clients->options;
    const Credentials *credentials = clients->credentials;
    /* Clients without credentials must not take the first INFO as a refusal when a user stands in
     * for them. */
    bool auth_required = auth_is_required(credentials, client_way(client)) &&
                         (kind != INFO_FIRST || client_is_websocket(client) ||
                          !auth_anonymous(credentials, client_way(client)));

    buf_append_lit(out, "INFO {");
    json_add_text(out, "server_id", options->server_id);
    json_add_text(out, "server_name", options->server_name);
    json_add_text(out, "version", options->version);
    json_add_u64(out, "proto", 1);
    json_add_text_unless_empty(out, "git_commit", options->git_commit);
    json_add_text(out, "go", options->go);
    bool is_websocket = client_is_websocket(client);
    json_add_text(out, "host", is_websocket ? options->websocket_host : options->host);
    json_add_u64(out, "port", is_websocket ? options->websocket_port : options->port);
    json_add_bool(out, "headers", !options->no_header_support);
    json_add_true_if(out, "auth_required", auth_required);
    const ClientTls *tls = client_tls(client);
    bool is_optional = options->is_tls_optional && !is_websocket;
    json_add_true_if(out, "tls_required", tls->is_on && (!is_optional || client->is_info_due));
    json_add_true_if(out, "tls_verify", tls->is_on && tls->verifies);
    json_add_true_if(out, "tls_available", tls->is_on && (is_optional || is_websocket));
    json_add_u64(out, "max_payload", client->payload_max);
    json_add_true_if(out, "jetstream", options->jetstream);
    json_add_u64(out, "client_id", client->cid);
    if (!client->awaits_proxy_header)
        json_add_text_unless_empty(out, "client_ip", client_ip(client));
    if (kind == INFO_FIRST && auth_wants_signatures(credentials)) {
        char nonce[NONCE_LEN];
        nonce_write(&clients->nonce_secret, client->cid, nonce);
        json_add_text(out, "nonce", slice_from(nonce, sizeof nonce));
    }
    json_add_text_unless_empty(out, "cluster", options->cluster);
    json_add_text_unless_empty(out, "domain", options->domain);
    const Slice *urls = is_websocket ? options->websocket_urls : options->connect_urls;
    size_t count = is_websocket ? options->websocket_url_count : options->connect_url_count;
    if (count)
        json_add_list(out, "connect_urls", urls, count);
    json_add_true_if(out, "ldm", clients->is_lame_duck);
    if (kind == INFO_CONNECTED && client->account) {
        json_add_bool(out, "connect_info", true);
        json_add_text(out, "remote_account", account_name(client->account));
        json_add_true_if(out, "acc_is_sys",
                         account_index(client->account) == options->system_account);
    }
    if (options->api_level)
        json_add_u64(out, "api_lvl", options->api_level);
    if (options->keys)
        json_add_text(out, "xkey", slice_of_text(options->keys->curve_id));
    buf_append_lit(out, "} \r\n");
}

void client_send_info(Client *client, InfoKind kind) {
    Buf info = {0};
    if (client->dialect)
        return;
    write_info(client, kind, &info);
    if (log_wants(LOG_TRACE_LEVEL) && kind != INFO_FIRST)
        client_trace_out(client, slice_trim(buf_slice(&info)));
    client_send_first(client, buf_slice(&info));
    buf_done(&info);
}
