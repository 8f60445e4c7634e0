/* TLS of TCP clients: when INFO is sent, the handshake timeout, and the identity in a client's
 * certificate. */
#include "base/log.h"
#include "front/client/client_private.h"

/* So long a handshake may wait for its turn, over its time: the server is busy. */
#define TURN_WAIT_NS ((uint64_t)10 * NS_PER_S)

static const ClientTls *listener_tls(const Client *client) {
    return &client->clients->options->tls[client->protocol->listener];
}

static uint64_t timeout_of(const Client *client) {
    return listener_tls(client)->timeout_ns;
}

static void fail_handshake(Client *client, const char *why) {
    /* Load balancers look whether somebody is there, again and again. */
    CLIENT_LOG(client, strcmp(why, TLS_NO_HANDSHAKE) == 0 ? LOG_DEBUG_LEVEL : LOG_ERROR,
               "TLS handshake error: %s", why);
    client_close(client, CLOSE_TLS_HANDSHAKE, NULL);
}

bool client_start(Client *client, Slice early) {
    const ClientOptions *options = client->clients->options;
    uint64_t now_ns = client->clients->home->now_ns;
    TlsContext *context = listener_tls(client)->context;
    if (!client_is_still_pinned(client)) { /* a WebSocket, whose listener did the handshake */
        fail_handshake(client, TLS_NOT_PINNED);
        return false;
    }
    if (client_is_websocket(client) || context == NULL) {
        client_begin(client);
        return true;
    }
    client->is_opening = true;
    conn_push_codec(&client->conn, tls_codec_accept(context, options->is_tls_optional), early);
    timer_set(client->clients->home, &client->timer,
              now_ns + (client->is_info_due && options->tls_fallback_ns ? options->tls_fallback_ns
                                                                        : timeout_of(client)));
    return false;
}

void client_fall_back(Client *client) {
    client->is_info_due = client->is_tls_first = false;
    client_send_info(client, INFO_FIRST);
    timer_set(client->clients->home, &client->timer,
              client->clients->home->now_ns + timeout_of(client));
}

void client_on_handshake_timer(Client *client) {
    Clients *clients = client->clients;
    const ClientOptions *options = clients->options;
    uint64_t now_ns = clients->home->now_ns, age_ns = now_ns - client->start_ns;
    bool is_untouched = tls_codec_is_untouched(client->conn.codec);

    if (client->is_info_due && is_untouched && options->tls_fallback_ns) {
        client_fall_back(client);
    } else if (age_ns < timeout_of(client)) { /* it came before the fall-back was due */
        timer_set(clients->home, &client->timer, client->start_ns + timeout_of(client));
    } else if (client->conn.codec->is_behind && age_ns < timeout_of(client) + TURN_WAIT_NS) {
        timer_set(clients->home, &client->timer, now_ns + NS_PER_S); /* our delay, not theirs */
    } else if (is_untouched && options->is_tls_optional) {
        tls_codec_give_up(client->conn.codec);
        client_on_handshake(&client->conn, NULL);
    } else {
        CLIENT_LOG(client, LOG_DEBUG_LEVEL, "TLS handshake timeout");
        client_close(client, CLOSE_TLS_HANDSHAKE, NULL);
    }
}

void client_on_handshake(Conn *conn, const char *why) {
    Client *client = CONTAINER_OF(conn, Client, conn);
    if (why) {
        fail_handshake(client, why);
        return;
    }
    client->is_opening = false;
    if (tls_session(conn->codec, &client->tls))
        CLIENT_LOG(client, LOG_DEBUG_LEVEL, "TLS handshake complete, version %s, cipher suite %s",
                   client->tls.version, client->tls.cipher_suite);
    if (!client_is_still_pinned(client)) {
        fail_handshake(client, TLS_NOT_PINNED);
        return;
    }
    if (client->is_info_due)
        client_send_info(client, INFO_FIRST);
    client->is_info_due = false;
    client_begin(client);
}

bool client_is_still_pinned(const Client *client) {
    const TlsContext *context = listener_tls(client)->context;
    return !client->tls.version || tls_peer_is_pinned(client->conn.codec, context);
}

bool client_map_certificate(const Client *client, AuthClaim *claim) {
    const Credentials *credentials = client->clients->credentials;
    Arena *arena = client->clients->home->turn;
    TlsNames names = {0};
    if (!client_tls(client)->maps || !auth_goes_by_name(credentials, claim))
        return true;
    const AuthUser *user = NULL;
    if (tls_peer_names(client->conn.codec, arena, &names))
        user = auth_find_certified(credentials, &names, client_way(client), arena);
    claim->is_unmapped = user == NULL;
    if (user == NULL && auth_has_callout(credentials))
        return true;
    if (user == NULL) {
        CLIENT_LOG(client, LOG_ERROR,
                   "authentication error - no user is called as its certificate%s%.*s",
                   names.subject_text_count ? ": " : "", SLICE_ARG(names.subject_texts[0]));
        return false;
    }
    if (claim->user.len)
        CLIENT_LOG(client, LOG_WARN,
                   "User \"%.*s\" found in connect proto, but user required from cert",
                   SLICE_ARG(claim->user));
    claim->user = user->name;
    claim->is_certified = true;
    return true;
}
