#include "monitor/gateway_servers.h"

#include "base/sort.h"

static void add_up(LinkInfo *sum, const LinkInfo *more) {
    sum->counts.in_msgs += more->counts.in_msgs;
    sum->counts.in_bytes += more->counts.in_bytes;
    sum->counts.out_msgs += more->counts.out_msgs;
    sum->counts.out_bytes += more->counts.out_bytes;
    sum->counts.subscriptions += more->counts.subscriptions;
    sum->pending_bytes += more->pending_bytes;
    if (more->last_activity_ns > sum->last_activity_ns)
        sum->last_activity_ns = more->last_activity_ns;
    if (more->rtt_ns && (sum->rtt_ns == 0 || more->rtt_ns < sum->rtt_ns))
        sum->rtt_ns = more->rtt_ns;
}

static void add_lane(void *cookie, const LinkInfo *lane) {
    GatewayServers *servers = cookie;
    for (size_t i = 0; i < servers->all.len; i++) {
        if (slice_equal(servers->all.at[i].remote_id, lane->remote_id)) {
            add_up(&servers->all.at[i], lane);
            servers->lanes.at[i]++;
            if (lane->via.len)
                servers->all.at[i].via = arena_copy(servers->arena, lane->via);
            return;
        }
    }
    if (!servers->arena)
        servers->arena = arena_new_small();
    LinkInfo server = *lane;
    server.remote_id = arena_copy(servers->arena, lane->remote_id);
    server.remote_name = arena_copy(servers->arena, lane->remote_name);
    server.remote_cluster = arena_copy(servers->arena, lane->remote_cluster);
    server.via = arena_copy(servers->arena, lane->via);
    server.ip = arena_copy(servers->arena, lane->ip);
    vec_push(&servers->all, server);
    vec_push(&servers->lanes, 1u);
}

void gateway_servers_add(GatewayServers *servers, const Worker *here) {
    if (here->cluster)
        cluster_each_lane(here->cluster, LINK_GATEWAY, add_lane, servers);
}

static int compare_servers(const void *a, const void *b) {
    const LinkInfo *x = a, *y = b;
    int order = slice_compare(x->remote_cluster, y->remote_cluster);
    return order ? order : slice_compare(x->remote_name, y->remote_name);
}

void gateway_servers_finish(GatewayServers *servers) {
    for (size_t i = servers->all.len; i-- > 0;)
        if (servers->lanes.at[i] < CLUSTER_LANES)
            vec_remove_unordered(&servers->all, i);
    sort_vec(&servers->all, compare_servers);
}

LinkInfo gateway_servers_next_cluster(const GatewayServers *servers, size_t *at) {
    LinkInfo sum = servers->all.at[(*at)++];
    while (*at < servers->all.len &&
           slice_equal(servers->all.at[*at].remote_cluster, sum.remote_cluster))
        add_up(&sum, &servers->all.at[(*at)++]);
    return sum;
}

void gateway_servers_done(GatewayServers *servers) {
    vec_done(&servers->all);
    vec_done(&servers->lanes);
    arena_free(servers->arena);
}
