#include "cluster/cluster.h"

#include <string.h>

#include "base/nuid.h"
#include "base/slice_list.h"
#include "cluster/cluster_private.h"
#include "cluster/missing_links.h"
#include "cluster/tunnel.h"
#include "proto/url.h"

static void on_gossip_timer(Timer *timer);

Cluster *cluster_new(Worker *home, const ClusterFacts *facts) {
    Cluster *cluster = mem_zalloc(sizeof *cluster);
    cluster->home = home;
    cluster->facts = facts;
    if (home->index == home->count) {
        cluster->main = mem_zalloc(sizeof *cluster->main);
        cluster->main->cluster = cluster;
        cluster->main->jetstream_id = facts->has_jetstream ? JETSTREAM_ID_UNKNOWN : 0;
        timer_init(&cluster->main->gossip_timer, on_gossip_timer);
        cluster->main->missing = missing_links_new(cluster);
        members_init(cluster);
    }
    return cluster;
}

static void release_options(ClusterMain *main) {
    tls_context_unref(main->options.tls.context);
    tls_context_unref(main->gateway.link.tls.context);
    for (size_t i = 0; i < main->gateway.remote_count; i++)
        tls_context_unref(main->gateway.remotes[i].tls.context);
    if (main->arena)
        arena_free(main->arena);
}

static void free_main(Cluster *cluster) {
    ClusterMain *main = cluster->main;
    handshakes_free(cluster);
    tunnels_free(cluster);
    missing_links_free(main->missing);
    buf_done(&main->duplicate.warning);
    routes_free(cluster);
    timer_cancel(cluster->home, &main->gossip_timer);
    for (size_t i = 0; i < main->members.len; i++)
        member_free(main->members.at[i]);
    vec_done(&main->members);
    connection_counts_done(&main->counts);
    if (main->urls_arena)
        arena_free(main->urls_arena);
    for (size_t i = 0; i < main->hashes.len; i++) {
        buf_done(&main->hashes.at[i].password);
        buf_done(&main->hashes.at[i].hash);
    }
    vec_done(&main->hashes);
    release_options(main);
    mem_free(main->name);
    mem_free(main);
}

void cluster_free(Cluster *cluster) {
    if (!cluster)
        return;
    timer_cancel(cluster->home, &cluster->pace.timer);
    for (size_t i = 0; i < cluster->links.len; i++)
        link_discard(cluster->links.at[i]);
    vec_done(&cluster->links);
    vec_done(&cluster->peers);
    vec_done(&cluster->ranges);
    vec_done(&cluster->distances);
    if (cluster->main)
        free_main(cluster);
    mem_free(cluster);
}

/* ---- options ---- */

static void copy_rules(Arena *arena, SubjectRules *rules) {
    rules->allow = slice_list_copy(arena, rules->allow, rules->allow_count);
    rules->deny = slice_list_copy(arena, rules->deny, rules->deny_count);
}

static const ClusterUrl *copy_urls(Arena *arena, const ClusterUrl *from, size_t count) {
    ClusterUrl *urls = arena_alloc(arena, (count + 1) * sizeof *urls);
    for (size_t i = 0; i < count; i++)
        urls[i] = (ClusterUrl){arena_copy(arena, from[i].host), arena_copy(arena, from[i].user),
                               arena_copy(arena, from[i].password), from[i].port};
    return urls;
}

static TlsOptions copy_tls(const TlsOptions *from) {
    return (TlsOptions){.is_set = from->is_set,
                        .map = from->map,
                        .checks_urls = from->checks_urls,
                        .timeout_s = from->timeout_s,
                        .context = tls_context_ref(from->context)};
}

static ClusterOptions copy_options(Arena *arena, const ClusterOptions *from) {
    ClusterOptions to = *from;
    to.routes = copy_urls(arena, from->routes, from->route_count);
    to.name = arena_copy(arena, from->name);
    to.host = arena_copy(arena, from->host);
    to.advertise = arena_copy(arena, from->advertise);
    to.user = arena_copy(arena, from->user);
    to.password = arena_copy(arena, from->password);
    to.prev_password = arena_copy(arena, from->prev_password);
    copy_rules(arena, &to.permissions.publish);
    copy_rules(arena, &to.permissions.subscribe);
    to.tls = copy_tls(&from->tls);
    return to;
}

static GatewayOptions copy_gateway(Arena *arena, const GatewayOptions *from) {
    if (from->link.port == 0)
        return (GatewayOptions){0};
    GatewayOptions to = *from;
    to.link = copy_options(arena, &from->link);
    to.remotes = arena_alloc(arena, (from->remote_count + 1) * sizeof *to.remotes);
    for (size_t i = 0; i < from->remote_count; i++) {
        const GatewayRemote *remote = &from->remotes[i];
        to.remotes[i] = (GatewayRemote){arena_copy(arena, remote->name),
                                        copy_urls(arena, remote->urls, remote->url_count),
                                        remote->url_count, copy_tls(&remote->tls)};
    }
    return to;
}

void cluster_configure(Cluster *cluster, const ClusterOptions *options,
                       const GatewayOptions *gateway) {
    ClusterMain *main = cluster->main;
    Arena *arena = arena_new_small();
    ASSERT_HOME(cluster);
    release_options(main);
    main->options = copy_options(arena, options);
    main->gateway = copy_gateway(arena, gateway);
    main->arena = arena;
    if (!main->name) {
        main->is_name_dynamic = options->name.len == 0;
        char made_up[NUID_LEN];
        nuid_write(&cluster->home->rand, made_up, sizeof made_up);
        main->name =
            slice_to_text(options->name.len ? options->name : slice_from(made_up, sizeof made_up));
    }
    members_check_pins(cluster);
    gateways_check_members(cluster);
    members_change_compression(cluster);
    routes_configure(cluster);
    members_tell_gossip(cluster);
}

const PermissionsOptions *cluster_permissions(const Cluster *main) {
    return &main->main->options.permissions;
}

/* ---- name ---- */

Slice cluster_name(const Cluster *main) {
    return slice_of_text(main->main->name);
}

bool cluster_name_is_dynamic(const Cluster *main) {
    return main->main->is_name_dynamic;
}

bool cluster_take_name(Cluster *cluster, Slice name, bool is_dynamic) {
    ClusterMain *main = cluster->main;
    Slice own = slice_of_text(main->name);
    bool is_higher = slice_compare(own, name) < 0;
    if (slice_equal(own, name)) {
        main->is_name_dynamic = main->is_name_dynamic && is_dynamic;
        return true;
    }
    if (!main->is_name_dynamic || (is_dynamic && !is_higher))
        return is_dynamic; /* then the other side takes ours */
    char *taken = slice_to_text(name);
    mem_free(main->name);
    main->name = taken;
    main->is_name_dynamic = is_dynamic;
    LOG_INFO("Cluster name updated to", "%s", main->name);
    cluster->facts->on_name(cluster->facts->cookie, slice_of_text(main->name));
    members_tell_gossip(cluster);
    return true;
}

/* ---- life ---- */

/* Repeats the gossip, so that members that have lost each other, but not this one, meet again. */
static void on_gossip_timer(Timer *timer) {
    ClusterMain *main = CONTAINER_OF(timer, ClusterMain, gossip_timer);
    members_tell_gossip(main->cluster);
    timer_set(main->cluster->home, timer, main->cluster->home->now_ns + CLUSTER_GOSSIP_NS);
}

void cluster_start(Cluster *main) {
    ASSERT_HOME(main);
    routes_start(main);
    timer_set(main->home, &main->main->gossip_timer, main->home->now_ns + CLUSTER_GOSSIP_NS);
}

void cluster_accept(Cluster *main, LinkKind kind, int fd) {
    ASSERT_HOME(main);
    handshake_accept(main, kind, fd);
}

void cluster_set_urls(Cluster *main, const UrlLists *urls) {
    ClusterMain *own = main->main;
    Arena *arena = arena_new_small();
    ASSERT_HOME(main);
    own->urls = *urls;
    for (unsigned kind = 0; kind < URL_KINDS; kind++)
        own->urls.at[kind] = slice_list_copy(arena, urls->at[kind], urls->count[kind]);
    if (own->urls_arena)
        arena_free(own->urls_arena);
    own->urls_arena = arena;
    members_tell_gossip(main);
}

void cluster_tell_lame_duck(Cluster *main) {
    ASSERT_HOME(main);
    main->main->is_lame_duck = true;
    members_tell_gossip(main);
}

void cluster_shut_down(Cluster *main) {
    ASSERT_HOME(main);
    routes_stop(main);
    timer_cancel(main->home, &main->main->gossip_timer);
    main->main->is_closed = true;
    handshakes_close(main);
    tunnels_close(main);
}

void cluster_close_session(Cluster *cluster, uint64_t session, const char *reason) {
    ASSERT_HOME(cluster);
    for (size_t i = 0; i < cluster->links.len; i++) {
        PeerLink *link = cluster->links.at[i];
        if (session == 0 || link->peer->session == session)
            link_close(link, reason);
    }
}

void cluster_restart_routes(Cluster *cluster, const char *reason) {
    ASSERT_HOME(cluster);
    for (size_t i = 0; i < cluster->links.len; i++)
        if (link_kind_for(cluster->links.at[i]->peer->cluster) == LINK_ROUTE)
            link_close(cluster->links.at[i], reason);
}

void cluster_close_all(Cluster *cluster) {
    cluster->is_ending = true;
    cluster_close_session(cluster, 0, "Server Shutdown");
}

/* ---- what others want to know ---- */

uint16_t cluster_port(const Cluster *main, LinkKind kind) {
    return main->facts->ports[kind];
}

Slice cluster_listen_host(const Cluster *main, LinkKind kind) {
    const Slice host = cluster_options_of(main->main, kind)->host;
    return slice_equal(host, LIT("0.0.0.0")) || slice_equal(host, LIT("::")) ? (Slice){0} : host;
}

Slice cluster_own_address(const Cluster *cluster, LinkKind kind) {
    const ClusterOptions *options = cluster_options_of(cluster->main, kind);
    const uint16_t port = cluster->facts->ports[kind];
    Buf text = {0};
    const Slice host = cluster_listen_host(cluster, kind);
    if (port == 0)
        return (Slice){0};
    if (options->advertise.len) {
        bool has_port = slice_find(options->advertise, ':') < options->advertise.len &&
                        !slice_ends_with(options->advertise, LIT("]"));
        buf_append(&text, options->advertise);
        if (!has_port)
            buf_printf(&text, ":%u", port);
    } else if (host.len == 0) {
        buf_printf(&text, ":%u", port);
    } else {
        url_write_address(&text, host, port);
    }
    Slice address = arena_copy(cluster->home->turn, buf_slice(&text));
    buf_done(&text);
    return address;
}

size_t cluster_member_count(const Cluster *cluster) {
    return members_count_in(cluster->main, (Slice){0});
}

size_t cluster_peer_count(const Cluster *cluster) {
    const ClusterMain *main = cluster->main;
    size_t count = 0;
    for (size_t i = 0; i < main->members.len; i++)
        count += !main->members.at[i]->is_leaving;
    return count;
}

void cluster_each_url(const Cluster *cluster, unsigned kind, void (*each)(void *cookie, Slice url),
                      void *cookie) {
    const ClusterMain *main = cluster->main;
    for (size_t i = 0; i < main->members.len; i++) {
        const Member *member = main->members.at[i];
        const Gossip *gossip = &member->gossip;
        const UrlLists urls = {{gossip->client_urls, gossip->websocket_urls, gossip->leafnode_urls,
                                gossip->redis_urls},
                               {gossip->client_url_count, gossip->websocket_url_count,
                                gossip->leafnode_url_count, gossip->redis_url_count}};
        if (member->is_leaving || !member->may_have_lanes || gossip->ldm || member->cluster.len)
            continue;
        for (size_t u = 0; u < urls.count[kind]; u++)
            each(cookie, urls.at[kind][u]);
    }
}

void cluster_each_lane(const Cluster *cluster, LinkKind kind,
                       void (*each)(void *cookie, const LinkInfo *info), void *cookie) {
    ASSERT_HOME(cluster);
    for (size_t i = 0; i < cluster->links.len; i++) {
        const PeerLink *link = cluster->links.at[i];
        const LinkSetup *setup = link->setup;
        if (!link->is_up || setup->lane >= CLUSTER_LANES ||
            link_kind_for(link->peer->cluster) != kind)
            continue;
        LinkInfo info = {
            .id = setup->id,
            .remote_id = link->peer->id,
            .remote_name = link->peer->name,
            .remote_cluster = link->peer->cluster,
            .via = setup->via,
            .ip = setup->ip,
            .port = setup->port,
            .lane = setup->lane,
            .is_dialled = setup->is_dialled,
            .start_ns = link->start_ns,
            .last_activity_ns = link->conn.last_input_ns,
            .rtt_ns = link->rtt_ns,
            .pending_bytes = link->conn.pending_bytes,
            .compression = compression_name(link->level),
            .counts = link->counts,
        };
        (void)tls_session(link->conn.codec, &info.tls);
        each(cookie, &info);
    }
}

static void add_counts(LinkCounts *sum, const LinkCounts *more) {
    sum->in_msgs += more->in_msgs;
    sum->in_bytes += more->in_bytes;
    sum->out_msgs += more->out_msgs;
    sum->out_bytes += more->out_bytes;
    sum->subscriptions += more->subscriptions;
}

void cluster_stats(const Cluster *cluster, LinkKind kind, ClusterStats *out) {
    out->slow_consumers += cluster->ended[kind].slow_consumers;
    out->stale_connections += cluster->ended[kind].stale_connections;
    add_counts(&out->counts, &cluster->ended[kind].counts);
    for (size_t i = 0; i < cluster->links.len; i++) {
        const PeerLink *link = cluster->links.at[i];
        if (link_kind_for(link->peer->cluster) != kind)
            continue;
        out->lanes += link->is_up && link->setup->lane < CLUSTER_LANES;
        add_counts(&out->counts, &link->counts);
    }
}
