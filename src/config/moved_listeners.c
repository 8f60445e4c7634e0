#include "config/moved_listeners.h"

enum { GUARD_TLS = 1, GUARD_CERTIFICATE = 2, GUARD_LOGIN = 4, GUARD_KNOWN_CLUSTERS = 8 };

typedef struct ListenerKind {
    const char *name;
    Slice host;
    int64_t port;
    unsigned guards;
} ListenerKind;

enum { LISTENER_KINDS = 9 };

static unsigned guards_of(const TlsOptions *tls, bool has_login) {
    return (tls->is_set ? GUARD_TLS : 0u) | (tls->verify ? GUARD_CERTIFICATE : 0u) |
           (has_login ? GUARD_LOGIN : 0u);
}

/* Without a login of its own, a listener takes those of clients. */
static bool has_login(const ListenerLogin *login, bool of_clients) {
    return login->user.len > 0 || login->token.len > 0 || of_clients;
}

static void list_listeners(const Options *options, ListenerKind out[LISTENER_KINDS]) {
    const AuthorizationOptions *auth = &options->authorization;
    const WebSocketServerOptions *web = &options->websocket;
    const MqttOptions *mqtt = &options->mqtt;
    const RedisOptions *redis = &options->redis;
    const S3Options *s3 = &options->s3;
    const LeafOptions *leaf = &options->leafnodes;
    const ClusterOptions *cluster = &options->cluster;
    const ClusterOptions *gateway = &options->gateway.link;
    const bool of_clients = (auth->users.len > 0 && options->no_auth_user.len == 0) ||
                            auth->token.len > 0 || auth->callout.issuer.len > 0 ||
                            operator_is_set(&options->operators);
    const bool of_leaf = leaf->user.len > 0 || leaf->key.len > 0 || leaf->user_count > 0;
    const bool of_s3 = s3->key_count > 0 || s3->no_auth_user.len > 0;

    out[0] = (ListenerKind){"clients", options->host, options->port,
                            guards_of(&options->tls, of_clients)};
    out[1] = (ListenerKind){"websocket", web->host, web->port,
                            guards_of(&web->tls, has_login(&web->login, of_clients))};
    out[2] = (ListenerKind){"mqtt", mqtt->host, mqtt->port,
                            guards_of(&mqtt->tls, has_login(&mqtt->login, of_clients))};
    out[3] = (ListenerKind){"leafnodes", leaf->host, leaf->port,
                            guards_of(&leaf->tls, of_leaf || of_clients)};
    out[4] = (ListenerKind){"cluster", cluster->host, cluster->port,
                            guards_of(&cluster->tls, cluster->user.len > 0)};
    out[5] =
        (ListenerKind){"gateway", gateway->host, gateway->port,
                       guards_of(&gateway->tls, gateway->user.len + gateway->password.len > 0) |
                           (options->gateway.rejects_unknown ? GUARD_KNOWN_CLUSTERS : 0u)};
    out[6] = (ListenerKind){"s3", s3->host, s3->port, guards_of(&s3->tls, of_clients || of_s3)};
    out[7] = (ListenerKind){"monitoring", options->http_host,
                            options->https_port ? options->https_port : options->http_port,
                            options->monitor_token.len ? GUARD_LOGIN : 0u};
    out[8] = (ListenerKind){"redis", redis->host, redis->port,
                            guards_of(&redis->tls, has_login(&redis->login, of_clients))};
}

Status moved_listeners_check(const Options *old, const Options *now, Buf *out_error) {
    ListenerKind before[LISTENER_KINDS], after[LISTENER_KINDS];
    list_listeners(old, before);
    list_listeners(now, after);
    for (size_t i = 0; i < LISTENER_KINDS; i++) {
        const ListenerKind *a = &before[i], *b = &after[i];
        bool is_moved = a->port != 0 && (a->port != b->port || !slice_equal(a->host, b->host));
        if (is_moved && (a->guards & ~b->guards) != 0) {
            buf_printf(
                out_error,
                "config reload not supported: the listener for %s would stay open at its old "
                "address without its TLS or login; restart the server",
                a->name);
            return ERR_UNSUPPORTED;
        }
    }
    return OK;
}
