/* Where clients reach this server and the others of its cluster: "host:port". */
#include "base/log.h"
#include "base/slice_list.h"
#include "config/advertise.h"
#include "io/addresses.h"
#include "proto/url.h"
#include "server/server_private.h"
#include "server/server_redis.h"
#include "tls/tls_verify.h"

typedef struct UrlList {
    Arena *arena;
    VEC(Slice) urls;
    uint16_t port;
} UrlList;

static void add_url(void *cookie, Slice url) {
    UrlList *list = cookie;
    for (size_t i = 0; i < list->urls.len; i++)
        if (slice_equal(list->urls.at[i], url))
            return;
    vec_push(&list->urls, arena_copy(list->arena, url));
}

static void add_address(void *cookie, Slice host) {
    UrlList *list = cookie;
    Buf url = {0};
    url_write_address(&url, host, list->port);
    add_url(list, buf_slice(&url));
    buf_done(&url);
}

/* A port of 0 is closed. */
static void add_listener(UrlList *list, Slice host, uint16_t port, Slice advertise) {
    list->port = port;
    if (port == 0)
        return;
    if (advertise.len) {
        Advertised advertised;
        Buf ignored = {0};
        Status status = advertise_parse(advertise, port, &ignored, &advertised);
        ASSERT(status == OK); /* options_check_start */
        list->port = advertised.port;
        add_address(list, advertised.host);
        buf_done(&ignored);
    } else if (slice_equal(host, LIT("0.0.0.0")) || slice_equal(host, LIT("::"))) {
        addresses_each(add_address, list);
        if (list->urls.len == 0)
            add_address(list, LIT("127.0.0.1"));
    } else {
        add_address(list, host);
    }
}

/* Sentinel's clients count each address as a server, so there is only one. */
static void add_redis(const Server *server, UrlList *list) {
    const RedisAddress own =
        server_redis_cluster_address(server->options, server->facts.redis_port, list->arena);

    add_listener(list, own.host, own.port, (Slice){0});
}

static void add_own(const Server *server, unsigned kind, UrlList *list) {
    const Options *options = server->options;
    if (kind == CLIENT_URLS)
        add_listener(list, options->host, server->facts.port, options->client_advertise);
    else if (kind == REDIS_URLS)
        add_redis(server, list);
    else if (kind == LEAFNODE_URLS)
        add_listener(list, options->leafnodes.host, server->facts.leaf_port,
                     options->leafnodes.advertise);
    else
        add_listener(list, options->websocket.host, server->facts.websocket_port,
                     options->websocket.advertise);
}

/* Moves them into the arena. */
static void finish(UrlList *list, unsigned kind, UrlLists *out) {
    Slice *urls = arena_alloc(list->arena, (list->urls.len + 1) * sizeof *urls);
    for (size_t i = 0; i < list->urls.len; i++)
        urls[i] = list->urls.at[i];
    out->at[kind] = urls;
    out->count[kind] = list->urls.len;
    vec_done(&list->urls);
}

static bool is_advertised(const Options *options, unsigned kind) {
    return kind == LEAFNODE_URLS ? !options->leafnodes.no_advertise
                                 : !options->cluster.no_advertise;
}

void server_own_urls(const Server *server, Arena *arena, UrlLists *out) {
    for (unsigned kind = 0; kind < URL_KINDS; kind++) {
        UrlList list = {.arena = arena};
        if (is_advertised(server->options, kind))
            add_own(server, kind, &list);
        finish(&list, kind, out);
    }
}

static void check_covered(const UrlLists *urls, unsigned kind, const TlsOptions *tls,
                          const char *option) {
    Buf missing = {0}, ignored = {0};
    for (size_t i = 0; tls->context && i < urls->count[kind]; i++) {
        Advertised address;
        if (advertise_parse(urls->at[kind][i], 0, &ignored, &address) == OK &&
            !tls_context_has_host(tls->context, address.host))
            buf_printf(&missing, "%s%.*s", missing.len ? ", " : "", SLICE_ARG(address.host));
    }
    if (missing.len)
        LOG_WARNING(
            "TLS:",
            "this server advertises %s, which its certificate does not cover, so clients may "
            "be unable to fail over to it. Set %s to a name in the certificate",
            buf_text(&missing), option);
    buf_done(&missing);
    buf_done(&ignored);
}

void server_check_advertised(const Server *server) {
    const Options *options = server->options;
    const bool is_clustered = options->cluster.port != 0;
    Arena *arena = arena_new_small();
    UrlLists urls;
    server_own_urls(server, arena, &urls);
    if (is_clustered || options->client_advertise.len)
        check_covered(&urls, CLIENT_URLS, &options->tls, "client_advertise");
    if (is_clustered || options->websocket.advertise.len)
        check_covered(&urls, WEBSOCKET_URLS, &options->websocket.tls,
                      "the websocket block's advertise");
    arena_free(arena);
}

static bool is_same(const UrlLists *a, const UrlLists *b) {
    for (unsigned kind = 0; kind < URL_KINDS; kind++)
        if (!slice_list_equal(a->at[kind], a->count[kind], b->at[kind], b->count[kind]))
            return false;
    return true;
}

/* A server that has always been alone names none, itself included. */
static bool has_any(const Server *server, unsigned kind) {
    return is_advertised(server->options, kind) &&
           (cluster_member_count(server->main->cluster) > 0 || server->facts.urls.count[kind] > 0);
}

bool server_gather_urls(Server *server) {
    Arena *arena = arena_new_small();
    UrlLists now = {0};
    for (unsigned kind = 0; kind < URL_KINDS; kind++) {
        UrlList list = {.arena = arena};
        if (!has_any(server, kind))
            continue;
        if (!server->is_lame_duck)
            add_own(server, kind, &list);
        cluster_each_url(server->main->cluster, kind, add_url, &list);
        finish(&list, kind, &now);
    }
    if (is_same(&server->facts.urls, &now)) {
        arena_free(arena);
        return false;
    }
    server->facts.urls = now;
    arena_free(server->of_urls);
    server->of_urls = arena;
    if (server->main->leafnodes)
        leafnodes_set_urls(server->main->leafnodes,
                           &(LeafUrls){now.at[LEAFNODE_URLS], now.at[WEBSOCKET_URLS],
                                       now.count[LEAFNODE_URLS], now.count[WEBSOCKET_URLS]});
    return true;
}
