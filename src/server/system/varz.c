#include "server/system/varz.h"

#include "auth/access_key.h"
#include "catalog/meta/meta_view.h"
#include "cluster/cluster.h"
#include "config/public_host.h"
#include "front/client/clients.h"
#include "io/clock.h"
#include "io/process.h"
#include "io/thread.h"
#include "leafnode/leafnodes.h"
#include "monitor/gateway_servers.h"
#include "monitor/gather.h"
#include "proto/json_members.h"
#include "proto/timefmt.h"
#include "server/server_redis.h"
#include "server/system/server_stats.h"
#include "server/system/varz_settings.h"

typedef struct Varz {
    Gather gather;
    Page *page;
    const VarzFacts *facts;
    ServerStats sum;
    S3Stats s3;
    RedisStats redis;
    MetaView meta;
    bool *is_active; /* [account_count]; statsz only */
    size_t account_count;
    uint64_t active_accounts;
    Buf routes;              /* statsz only: a comma in front of each */
    GatewayServers gateways; /* statsz only */
} Varz;

static void visit(Gather *gather, Worker *here) {
    Varz *varz = CONTAINER_OF(gather, Varz, gather);
    server_stats_add(&varz->sum, here);
    if (varz->facts->s3)
        s3_port_add_stats(varz->facts->s3, here, &varz->s3);
    if (varz->facts->redis)
        redis_port_add_stats(varz->facts->redis, here, &varz->redis);
    if (here->jetstream && here->jetstream->catalog)
        meta_view_take(here->jetstream->catalog, &varz->meta);
}

static uint64_t enabled_accounts(const MonitorFacts *facts, Bus *bus) {
    uint64_t n = 0;
    for (size_t i = 0; i < bus_account_count(bus); i++)
        n += facts->jetstream->account_is_enabled[i];
    return n;
}

static void write_jetstream(Buf *out, const Varz *varz, bool has_dir) {
    const MonitorFacts *facts = varz->facts->monitor;
    const JetStreamUsage *usage = &varz->sum.usage;
    if (facts->jetstream == NULL) {
        buf_append_lit(out, ",\"jetstream\":{}");
        return;
    }
    buf_append_lit(out, ",\"jetstream\":{");
    monitor_write_js_config(out, facts, has_dir);
    buf_printf(out,
               ",\"stats\":{\"memory\":%llu,\"storage\":%llu,\"reserved_memory\":%llu,\"reserved_"
               "storage\":%llu,\"accounts\":%llu,"
               "\"ha_assets\":%llu,\"api\":{\"level\":5,\"total\":%llu,\"errors\":%llu}}",
               (unsigned long long)usage->memory, (unsigned long long)usage->storage,
               (unsigned long long)usage->reserved_memory,
               (unsigned long long)usage->reserved_storage,
               (unsigned long long)enabled_accounts(facts, varz->page->home->all[0]->bus),
               (unsigned long long)usage->groups, (unsigned long long)usage->api_total,
               (unsigned long long)usage->api_errors);
    meta_view_write(out, "meta", &varz->meta);
    monitor_write_js_limits(out, facts);
    buf_append_char(out, '}');
}

/* What the S3 port's login decides about a request without a signature. */
static void write_unsigned_access(Buf *out, const Credentials *credentials,
                                  const S3Options *options) {
    const KeyHolder holder = access_key_find_anonymous(credentials);
    const AuthUser *user;
    Slice account;
    Buf why = {0};

    if (holder.kind == KEY_UNKNOWN || (options->refuses_client_logins && !holder.is_of_s3) ||
        access_key_admit(credentials, &holder, &(AuthClaim){0}, &user, &account, &why) !=
            AUTH_GRANTED) {
        json_add_text(out, "unsigned_access", LIT("refused"));
    } else if (holder.kind == KEY_OPEN) {
        json_add_text(out, "unsigned_access", LIT("open"));
    } else {
        json_add_text(out, "unsigned_access", LIT("user"));
        json_add_text(out, "unsigned_user", user->name);
    }
    buf_done(&why);
}

/* Frees the counters. */
static void write_s3(Buf *out, Varz *varz) {
    const VarzFacts *facts = varz->facts;
    const S3Options *options = &facts->options->s3;
    if (facts->s3 == NULL)
        return;
    s3_port_add_stats(facts->s3, varz->gather.main, &varz->s3);
    buf_append_lit(out, ",\"s3\":{");
    json_add_text(out, "host", options->host);
    json_add_u64(out, "port", facts->s3_port);
    json_add_text_unless_empty(out, "domain", options->domain);
    json_add_text_unless_empty(out, "no_auth_user", options->no_auth_user);
    json_add_text_unless_empty(out, "public_account", options->public_account);
    if (options->cors_origin_count)
        json_add_list(out, "cors_origins", options->cors_origins, options->cors_origin_count);
    json_add_text(out, "public_host",
                  public_host(facts->options, options->host, options->tls.is_set));
    if (varz->gather.main->clients)
        write_unsigned_access(out, clients_credentials(varz->gather.main->clients), options);
    if (options->warning)
        json_add_text(out, "warning", slice_of_text(options->warning));
    if (options->replicas > 0)
        json_add_u64(out, "replicas", (uint64_t)options->replicas);
    json_add_true_if(out, "tls_required", options->tls.is_set);
    json_add_true_if(out, "tls_verify", options->tls.verify);
    varz_write_certificate(out, &options->tls);
    s3_stats_write_json(&varz->s3, out);
    buf_append_char(out, '}');
    s3_stats_done(&varz->s3);
}

static void write_redis(Buf *out, Varz *varz) {
    const VarzFacts *facts = varz->facts;
    const RedisOptions *options = &facts->options->redis;
    if (facts->redis == NULL)
        return;
    const RedisAddress own =
        server_redis_address(facts->options, facts->redis_port, varz->gather.main->turn);
    buf_append_lit(out, ",\"redis\":{");
    json_add_text(out, "host", options->host);
    json_add_u64(out, "port", facts->redis_port);
    json_add_text_unless_empty(out, "advertised_host", own.host);
    json_add_u64(out, "advertised_port", own.port);
    json_add_true_if(out, "tls_required", options->tls.is_set);
    json_add_true_if(out, "tls_verify", options->tls.verify);
    varz_write_certificate(out, &options->tls);
    json_add_u64(out, "connections", varz->redis.connections);
    json_add_u64(out, "commands", varz->redis.commands);
    json_add_u64(out, "refused_commands", redis_stats_refused(&varz->redis));
    json_add_u64(out, "lost_calls", varz->redis.lost_calls);
    buf_append_char(out, '}');
}

static size_t remote_count(const Worker *main) {
    return main->cluster ? cluster_member_count(main->cluster) : 0;
}

static void write_traffic(Buf *out, const Varz *varz, const Worker *main) {
    const ClientsStats *clients = &varz->sum.clients;
    const ServerFlow flow = server_stats_flow(&varz->sum);
    json_add_u64(out, "connections", clients->open);
    json_add_u64(out, "total_connections", clients->total);
    json_add_u64(out, "routes", varz->sum.routes.lanes);
    json_add_u64(out, "remotes", remote_count(main));
    json_add_u64(out, "leafnodes", varz->sum.leafs.open);
    json_add_u64(out, "in_msgs", flow.in_msgs);
    json_add_u64(out, "in_bytes", flow.in_bytes);
    json_add_u64(out, "in_client_msgs", clients->in_msgs);
    json_add_u64(out, "in_client_bytes", clients->in_bytes);
    json_add_u64(out, "out_msgs", flow.out_msgs);
    json_add_u64(out, "out_bytes", flow.out_bytes);
    json_add_u64(out, "out_client_msgs", clients->out_msgs);
    json_add_u64(out, "out_client_bytes", clients->out_bytes);
    json_add_u64(out, "slow_consumers", server_stats_slow(&varz->sum));
    json_add_u64(out, "stale_connections", server_stats_stale(&varz->sum));
    json_add_u64(out, "stalled_clients", clients->stalled_clients);
    if (varz->sum.dropped_responses)
        json_add_u64(out, "hw_dropped_responses", varz->sum.dropped_responses);
    json_add_u64(out, "subscriptions", varz->sum.bus.subscriptions);
}

static void write_process(Buf *out, const VarzFacts *facts, int64_t now) {
    json_add_name(out, "tls_timeout");
    buf_printf(out, "%g", facts->options->tls.timeout_s);
    json_add_u64(out, "write_deadline", facts->clients->write_deadline_ns);
    json_add_time(out, "start", facts->start_ns);
    json_add_time(out, "now", now);
    buf_append_lit(out, ",\"uptime\":\"");
    uptime_write(out, now - facts->start_ns);
    buf_append_char(out, '"');
    json_add_u64(out, "mem", process_rss_bytes());
    json_add_u64(out, "cores", thread_cpu_count());
    json_add_u64(out, "gomaxprocs", (uint64_t)facts->options->workers);
    double seconds = (double)(now - facts->start_ns) / NS_PER_S;
    buf_printf(out, ",\"cpu\":%.2f",
               seconds > 0 ? (double)process_cpu_ns() / NS_PER_S / seconds * 100 : 0);
}

static void write_by_kind(Buf *out, const char *name, uint64_t clients, uint64_t routes,
                          uint64_t gateways, uint64_t leafs) {
    json_add_name(out, name);
    buf_printf(out, "{\"clients\":%llu,\"routes\":%llu,\"gateways\":%llu,\"leafs\":%llu}",
               (unsigned long long)clients, (unsigned long long)routes,
               (unsigned long long)gateways, (unsigned long long)leafs);
}

static void write_slow(Buf *out, const ServerStats *sum) {
    write_by_kind(out, "slow_consumer_stats", sum->clients.slow_consumers,
                  sum->routes.slow_consumers, sum->gateways.slow_consumers,
                  sum->leafs.slow_consumers);
}

static void write_stale(Buf *out, const ServerStats *sum) {
    write_by_kind(out, "stale_connection_stats", sum->clients.stale_connections,
                  sum->routes.stale_connections, sum->gateways.stale_connections,
                  sum->leafs.stale_connections);
}

static void finish(Gather *gather) {
    Varz *varz = CONTAINER_OF(gather, Varz, gather);
    const VarzFacts *facts = varz->facts;
    Buf *out = &varz->page->body;
    server_stats_add(&varz->sum, gather->main);
    varz_write_settings(out, facts, gather->main->cluster);
    write_s3(out, varz);
    write_redis(out, varz);
    write_jetstream(out, varz, true);
    write_process(out, facts, clock_wall_ns());
    write_traffic(out, varz, gather->main);
    buf_append_lit(out, ",\"http_req_stats\":");
    pages_write_counts(facts->pages, out);
    json_add_time(out, "config_load_time", facts->monitor->config_load_ns);
    json_add_text(out, "config_digest", slice_of_text(facts->options->digest));
    varz_write_labels(out, facts->options);
    varz_write_operators(out, &facts->options->operators);
    json_add_text_unless_empty(out, "system_account", facts->monitor->system_account);
    if (account_directory_pinned_refusals(facts->directory) > 0)
        json_add_u64(out, "pinned_account_fails",
                     account_directory_pinned_refusals(facts->directory));
    ocsp_peers_write_varz(facts->ocsp_peers, out);
    write_slow(out, &varz->sum);
    write_stale(out, &varz->sum);
    buf_append_lit(out, ",\"disk_io_wait_stats\":{\"waiters\":0,\"waits\":0,\"wait_time\":0,"
                        "\"max_wait_time\":0}");
    varz_write_proxies(out, &facts->options->proxies);
    varz_write_certificate(out, &facts->options->tls);
    buf_append_char(out, '}');
    page_finish(varz->page);
    mem_free(varz);
}

static void varz_page(Page *page, void *cookie) {
    Varz *varz = mem_zalloc(sizeof *varz);
    *varz = (Varz){.gather = {.visit = visit, .finish = finish}, .page = page, .facts = cookie};
    if (monitor_is_recovering(varz->facts->monitor)) {
        varz->gather.main = page->home; /* nobody is served yet: there is nothing to gather */
        finish(&varz->gather);
        return;
    }
    gather_start(&varz->gather, page->home);
}

/* Tools that watch Go programs look for these two. */
static void debug_vars_page(Page *page, void *cookie) {
    (void)cookie;
    unsigned long long bytes = process_rss_bytes();
    buf_printf(&page->body, "{\"memstats\":{\"Alloc\":%llu,\"Sys\":%llu}}", bytes, bytes);
    page_finish(page);
}

void varz_add_page(Pages *pages, const VarzFacts *facts) {
    pages_add(pages, LIT("/varz"), varz_page, (void *)(uintptr_t)facts);
    pages_add(pages, LIT("/debug/vars"), debug_vars_page, NULL);
}

static void write_flow(Buf *out, const char *name, uint64_t msgs, uint64_t bytes) {
    buf_printf(out, ",\"%s\":{\"msgs\":%llu,\"bytes\":%llu}", name, (unsigned long long)msgs,
               (unsigned long long)bytes);
}

/* Counts of stale and stalled connections, and the details of slow ones, are left out while they
 * are 0. */
static void write_troubles(Buf *out, const ServerStats *sum) {
    json_add_u64(out, "slow_consumers", server_stats_slow(sum));
    if (server_stats_slow(sum))
        write_slow(out, sum);
    if (server_stats_stale(sum)) {
        json_add_u64(out, "stale_connections", server_stats_stale(sum));
        write_stale(out, sum);
    }
    if (sum->clients.stalled_clients)
        json_add_u64(out, "stalled_clients", sum->clients.stalled_clients);
}

static void write_gateways(Buf *out, GatewayServers *servers) {
    gateway_servers_finish(servers);
    for (size_t at = 0; at < servers->all.len;) {
        const size_t first = at;
        const LinkInfo sum = gateway_servers_next_cluster(servers, &at);
        buf_append(out, first ? LIT(",{") : LIT(",\"gateways\":[{"));
        json_add_u64(out, "gwid", sum.id);
        json_add_text(out, "name", sum.remote_cluster);
        write_flow(out, "sent", sum.counts.out_msgs, sum.counts.out_bytes);
        write_flow(out, "received", sum.counts.in_msgs, sum.counts.in_bytes);
        json_add_u64(out, "inbound_connections", at - first);
        buf_append(out, at < servers->all.len ? LIT("}") : LIT("}]"));
    }
}

static void finish_statsz(Gather *gather) {
    Varz *varz = CONTAINER_OF(gather, Varz, gather);
    const VarzFacts *facts = varz->facts;
    const ClientsStats *clients = &varz->sum.clients;
    double seconds = (double)(clock_wall_ns() - facts->start_ns) / NS_PER_S;
    Buf *out = &varz->page->body;
    server_stats_add(&varz->sum, gather->main);
    const ServerFlow flow = server_stats_flow(&varz->sum);
    buf_append_char(out, '{');
    json_add_time(out, "start", facts->start_ns);
    json_add_u64(out, "mem", process_rss_bytes());
    json_add_u64(out, "cores", thread_cpu_count());
    buf_printf(out, ",\"cpu\":%.2f",
               seconds > 0 ? (double)process_cpu_ns() / NS_PER_S / seconds * 100 : 0);
    json_add_u64(out, "connections", clients->open);
    json_add_u64(out, "total_connections", clients->total);
    json_add_u64(out, "active_accounts", varz->active_accounts);
    json_add_u64(out, "subscriptions", varz->sum.bus.subscriptions);
    write_flow(out, "sent", flow.out_msgs, flow.out_bytes);
    write_flow(out, "sent_to_clients", clients->out_msgs, clients->out_bytes);
    write_flow(out, "received", flow.in_msgs, flow.in_bytes);
    write_flow(out, "received_from_clients", clients->in_msgs, clients->in_bytes);
    write_troubles(out, &varz->sum);
    if (varz->routes.len) {
        buf_append_lit(out, ",\"routes\":[");
        buf_append(out, slice_from_at(buf_slice(&varz->routes), 1));
        buf_append_char(out, ']');
    }
    write_gateways(out, &varz->gateways);
    const Cluster *cluster = gather->main->cluster;
    json_add_u64(out, "active_servers", 1 + (cluster ? cluster_peer_count(cluster) : 0));
    if (facts->monitor->jetstream)
        write_jetstream(out, varz, false);
    write_s3(out, varz);
    json_add_u64(out, "gomaxprocs", (uint64_t)facts->options->workers);
    buf_append_char(out, '}');
    page_finish(varz->page);
    mem_free(varz->is_active);
    buf_done(&varz->routes);
    gateway_servers_done(&varz->gateways);
    mem_free(varz);
}

static void add_route(void *cookie, const LinkInfo *info) {
    Buf *out = cookie;
    buf_printf(out, ",{\"rid\":%llu", (unsigned long long)info->id);
    json_add_text(out, "name", info->remote_name);
    write_flow(out, "sent", info->counts.out_msgs, info->counts.out_bytes);
    write_flow(out, "received", info->counts.in_msgs, info->counts.in_bytes);
    json_add_u64(out, "pending", info->pending_bytes);
    buf_append_char(out, '}');
}

/* An account is active while it has clients or leafnodes, on whichever worker. */
static void visit_for_statsz(Gather *gather, Worker *here) {
    Varz *varz = CONTAINER_OF(gather, Varz, gather);
    for (size_t i = 0; i < varz->account_count; i++) {
        ClientsStats stats;
        LeafStats leafs = {0};
        clients_account_stats(here->clients, i, &stats);
        if (here->leafnodes)
            leafnodes_account_stats(here->leafnodes, i, &leafs);
        if (stats.open + leafs.open > 0 && !varz->is_active[i]) {
            varz->is_active[i] = true;
            varz->active_accounts++;
        }
    }
    if (here->cluster)
        cluster_each_lane(here->cluster, LINK_ROUTE, add_route, &varz->routes);
    gateway_servers_add(&varz->gateways, here);
    visit(gather, here);
}

static void statsz_page(Page *page, void *cookie) {
    Varz *varz = mem_zalloc(sizeof *varz);
    *varz = (Varz){.gather = {.visit = visit_for_statsz, .finish = finish_statsz},
                   .page = page,
                   .facts = cookie};
    varz->account_count = bus_account_count(page->home->all[0]->bus);
    varz->is_active = mem_zalloc(varz->account_count + 1);
    gather_start(&varz->gather, page->home);
}

void statsz_add_page(Pages *pages, const VarzFacts *facts) {
    pages_add(pages, LIT("/statsz"), statsz_page, (void *)(uintptr_t)facts);
}
