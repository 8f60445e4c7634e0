/* The Redis port. */
#include "server/server_redis.h"

#include "base/log.h"
#include "base/slice_list.h"
#include "config/advertise.h"
#include "io/addresses.h"
#include "proto/url.h"
#include "server/server_private.h"
#include "tls/tls_verify.h"

static bool is_wildcard(Slice host) {
    return slice_equal(host, LIT("0.0.0.0")) || slice_equal(host, LIT("::"));
}

/* The host of the result points into text. It is empty if text is no address. */
static Advertised parse_address(Slice text, uint16_t port) {
    Advertised address = {0};
    Buf why = {0};

    if (text.len && advertise_parse(text, port, &why, &address) != OK)
        address = (Advertised){0};
    buf_done(&why);
    return address;
}

RedisAddress server_redis_address(const Options *all, uint16_t port, Arena *arena) {
    const RedisOptions *options = &all->redis;

    if (port == 0)
        return (RedisAddress){0};
    const Advertised own = parse_address(options->advertise, port);
    if (own.host.len)
        return (RedisAddress){arena_copy(arena, own.host), own.port};
    Slice host = is_wildcard(options->host) ? parse_address(all->client_advertise, port).host
                                            : options->host;
    const TlsContext *tls = options->tls.context;
    if (tls && !(host.len && tls_context_has_host(tls, host))) {
        const Slice certified = tls_context_first_host(tls, arena);
        host = certified.len ? certified : host;
    }
    return (RedisAddress){arena_copy(arena, host), port};
}

typedef struct FirstHost {
    Arena *arena;
    Slice host;
} FirstHost;

static void keep_first(void *cookie, Slice host) {
    FirstHost *first = cookie;

    if (!first->host.len)
        first->host = arena_copy(first->arena, host);
}

RedisAddress server_redis_cluster_address(const Options *all, uint16_t port, Arena *arena) {
    const RedisAddress own = server_redis_address(all, port, arena);
    FirstHost first = {arena};

    if (own.host.len || !own.port)
        return own;
    addresses_each(keep_first, &first);
    return (RedisAddress){first.host.len ? first.host : LIT("127.0.0.1"), own.port};
}

void server_add_redis_use(void *cookie, const Worker *here, RedisUse *sum) {
    const Server *server = cookie;
    RedisStats stats = {0};

    if (!server->redis)
        return;
    redis_port_add_stats(server->redis, here, &stats);
    sum->has_port = true;
    sum->connections = stats.connections;
    sum->commands += stats.commands;
    sum->refused_commands += redis_stats_refused(&stats);
}

static void add_peer(void *cookie, Slice url) {
    RedisSettings *settings = cookie;
    const Advertised peer = parse_address(url, 0);

    if (peer.host.len && peer.port)
        vec_push(&settings->peers,
                 ((RedisAddress){arena_copy(settings->arena, peer.host), peer.port}));
}

static RedisSettings make_settings(void *cookie) {
    const Server *server = cookie;
    Arena *arena = arena_new_small();
    RedisSettings settings = {
        .arena = arena,
        .service = arena_copy(arena, server->options->redis.name),
        .own = server_redis_address(server->options, server->facts.redis_port, arena),
        .in_cluster =
            server_redis_cluster_address(server->options, server->facts.redis_port, arena),
        .has_scripts = !server->options->redis.refuses_scripts,
        .is_stopping = server->redis_listener == NULL || server->monitor.is_lame_duck};

    for (size_t i = 0; i < server->options->bucket_count; i++)
        if (server->options->buckets[i].is_kv)
            vec_push(&settings.declared, declared_bucket_copy(&server->options->buckets[i], arena));
    if (server->main->cluster)
        cluster_each_url(server->main->cluster, REDIS_URLS, add_peer, &settings);
    return settings;
}

static void on_accept(Listener *listener, int fd) {
    Server *server = listener_cookie(listener);
    clients_accept_dialect(server->main->clients, &CLIENT_REDIS, fd, NULL,
                           redis_port_dialect(server->redis));
}

Status server_open_redis(Server *server) {
    const RedisOptions *options = &server->options->redis;
    const TextList *buckets = &options->databases;
    char reason[128];
    Buf address = {0};

    if (options->port == 0)
        return OK;
    const char *host = arena_copy(server->arena, options->host).ptr;
    Status status = listener_open(server->main, host, (int)options->port, on_accept, server,
                                  &server->redis_listener);
    if (status != OK) {
        FATAL("Unable to listen for Redis clients:", "listen tcp %s:%lld: %s", host,
              (long long)options->port,
              status == ERR_NOT_FOUND ? "no such host" : server_os_error(reason));
        return status;
    }
    server->facts.redis_port = server->varz.redis_port = listener_port(server->redis_listener);
    const RedisFacts facts = {
        .databases = {slice_list_copy(server->arena, buckets->at, buckets->count), buckets->count},
        .server_id = server->facts.id,
        .port = server->facts.redis_port};
    server->redis = redis_port_new(server->main, &facts);
    server->varz.redis = server->redis;
    server_tell_redis(server);
    url_write_address(&address, options->host, facts.port);
    LOG_INFO("Listening for Redis clients on", "%s", buf_text(&address));
    buf_done(&address);
    return OK;
}

void server_tell_redis(Server *server) {
    if (server->redis)
        redis_port_configure(server->redis, make_settings, server);
}

void server_configure_redis(Server *server, const Reloaded *reloaded) {
    server_tell_redis(server);
}

void server_close_redis_listener(Server *server) {
    const bool was_open = server->redis_listener != NULL;

    listener_close(server->redis_listener);
    server->redis_listener = NULL;
    if (was_open && server->is_ready && !server->is_quitting)
        server_tell_redis(server);
}
