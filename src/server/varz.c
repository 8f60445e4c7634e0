#include "server/varz.h"

#include "cluster/cluster.h"
#include "front/client/clients.h"
#include "io/clock.h"
#include "io/process.h"
#include "io/thread.h"
#include "jetstream/catalog/meta_view.h"
#include "leafnode/leafnodes.h"
#include "monitor/gather.h"
#include "proto/json_members.h"
#include "proto/timefmt.h"
#include "proto/url.h"
#include "server/config/feature_flags.h"

typedef struct Varz {
    Gather gather;
    Page *page;
    const VarzFacts *facts;
    ServerStats sum;
    MetaView meta;
    bool *is_active; /* [account_count]; statsz only */
    size_t account_count;
    uint64_t active_accounts;
    Buf routes; /* statsz only: a comma in front of each */
} Varz;

static void add_clients(ClientsStats *sum, const Clients *clients) {
    ClientsStats stats;
    clients_stats(clients, &stats);
    clients_stats_add(sum, &stats);
}

void server_stats_add(ServerStats *sum, Worker *here) {
    BusStats bus;
    add_clients(&sum->clients, here->clients);
    if (here->leafnodes)
        leafnodes_stats(here->leafnodes, &sum->leafs);
    if (here->cluster)
        cluster_stats(here->cluster, &sum->routes);
    if (here->bus == NULL) /* the main worker */
        return;
    bus_stats(here->bus, &bus);
    sum->bus.subscriptions += bus.subscriptions;
    monitor_add_usage(here, &sum->usage);
}

ServerFlow server_stats_flow(const ServerStats *sum) {
    const ClientsStats *clients = &sum->clients;
    const LeafStats *leafs = &sum->leafs;
    const LinkCounts *routes = &sum->routes.counts;
    return (ServerFlow){clients->in_msgs + leafs->in_msgs + routes->in_msgs,
                        clients->in_bytes + leafs->in_bytes + routes->in_bytes,
                        clients->out_msgs + leafs->out_msgs + routes->out_msgs,
                        clients->out_bytes + leafs->out_bytes + routes->out_bytes};
}

uint64_t server_stats_slow(const ServerStats *sum) {
    return sum->clients.slow_consumers + sum->leafs.slow_consumers + sum->routes.slow_consumers;
}

uint64_t server_stats_stale(const ServerStats *sum) {
    return sum->clients.stale_connections + sum->leafs.stale_connections +
           sum->routes.stale_connections;
}

static void visit(Gather *gather, Worker *here) {
    Varz *varz = CONTAINER_OF(gather, Varz, gather);
    server_stats_add(&varz->sum, here);
    if (here->jetstream && here->jetstream->catalog)
        meta_view_take(here->jetstream->catalog, &varz->meta);
}

static void add_url(Buf *out, size_t position, Slice host, unsigned port) {
    buf_append(out, position ? LIT(",\"") : LIT("\""));
    url_write_address(out, host, port);
    buf_append_char(out, '"');
}

static void write_rules(Buf *out, const TlsOptions *tls) {
    json_add_true_if(out, "tls_required", tls->is_set);
    json_add_true_if(out, "tls_verify", tls->is_set && tls->verify);
}

static void write_certificate(Buf *out, const TlsOptions *tls) {
    json_add_true_if(out, "tls_ocsp_peer_verify", tls->ocsp_peer.verify);
    TlsTerm term = tls->context ? tls_context_term(tls->context) : (TlsTerm){0};
    if (term.ends_ns)
        json_add_time(out, "tls_cert_not_after", term.ends_ns);
}

static void write_mqtt(Buf *out, const MqttOptions *options, unsigned port) {
    if (port == 0)
        return;
    json_add_text(out, "host", options->host);
    json_add_u64(out, "port", port);
    json_add_text_unless_empty(out, "no_auth_user", options->login.no_auth_user);
    if (options->login.timeout_s > 0)
        buf_printf(out, ",\"auth_timeout\":%g", options->login.timeout_s);
    json_add_true_if(out, "tls_map", options->tls.map);
    buf_printf(out, ",\"tls_timeout\":%g", options->tls.timeout_s);
    if (options->tls.pinned_count)
        json_add_list(out, "tls_pinned_certs", options->tls.pinned, options->tls.pinned_count);
    json_add_text_unless_empty(out, "js_domain", options->js_domain);
    if (options->ack_wait_ns)
        json_add_u64(out, "ack_wait", (uint64_t)options->ack_wait_ns);
    if (options->max_ack_pending)
        json_add_u64(out, "max_ack_pending", (uint64_t)options->max_ack_pending);
    write_certificate(out, &options->tls);
}

static void write_websocket(Buf *out, const WebSocketServerOptions *options, unsigned port) {
    if (port == 0)
        return;
    json_add_text(out, "host", options->host);
    json_add_u64(out, "port", port);
    json_add_text_unless_empty(out, "advertise", options->advertise);
    json_add_text_unless_empty(out, "no_auth_user", options->login.no_auth_user);
    json_add_text_unless_empty(out, "jwt_cookie", options->cookies.jwt);
    if (options->handshake_timeout_ns)
        json_add_u64(out, "handshake_timeout", (uint64_t)options->handshake_timeout_ns);
    if (options->login.timeout_s > 0)
        buf_printf(out, ",\"auth_timeout\":%g", options->login.timeout_s);
    json_add_true_if(out, "no_tls", options->is_without_tls);
    json_add_true_if(out, "tls_map", options->tls.map);
    if (options->tls.pinned_count)
        json_add_list(out, "tls_pinned_certs", options->tls.pinned, options->tls.pinned_count);
    json_add_true_if(out, "same_origin", options->is_same_origin);
    if (options->allowed_origins.count)
        json_add_list(out, "allowed_origins", options->allowed_origins.at,
                      options->allowed_origins.count);
    json_add_true_if(out, "compression", options->is_compressed);
    write_certificate(out, &options->tls);
}

static void write_leaf_remote(Buf *out, const LeafRemoteOptions *remote) {
    buf_append_char(out, '{');
    json_add_text(out, "local_account",
                  remote->account_name.len ? remote->account_name : LIT("$G"));
    if (remote->tls.timeout_s > 0)
        buf_printf(out, ",\"tls_timeout\":%g", remote->tls.timeout_s);
    buf_append_lit(out, ",\"urls\":[");
    for (size_t i = 0; i < remote->url_count; i++)
        add_url(out, i, remote->urls[i].host, remote->urls[i].port);
    buf_append_char(out, ']');
    json_add_true_if(out, "tls_ocsp_peer_verify", remote->tls.ocsp_peer.verify);
    if (remote->deny_import_count || remote->deny_export_count) {
        buf_append_lit(out, ",\"deny\":{");
        if (remote->deny_export_count)
            json_add_list(out, "exports", remote->deny_exports, remote->deny_export_count);
        if (remote->deny_import_count)
            json_add_list(out, "imports", remote->deny_imports, remote->deny_import_count);
        buf_append_char(out, '}');
    }
    buf_append_char(out, '}');
}

static void write_leafnodes(Buf *out, const LeafOptions *options, unsigned port) {
    if (port) {
        json_add_text(out, "host", options->host);
        buf_printf(out, ",\"port\":%u,\"auth_timeout\":%g,\"tls_timeout\":%g", port,
                   options->auth_timeout_s, options->tls.timeout_s);
        write_rules(out, &options->tls);
    }
    if (options->remote_count == 0) {
        write_certificate(out, &options->tls);
        return;
    }
    buf_append(out, port ? LIT(",\"remotes\":[") : LIT("\"remotes\":["));
    for (size_t i = 0; i < options->remote_count; i++) {
        if (i)
            buf_append_char(out, ',');
        write_leaf_remote(out, &options->remotes[i]);
    }
    buf_append_char(out, ']');
    write_certificate(out, &options->tls);
}

static void write_cluster(Buf *out, const ClusterOptions *options, Slice name, unsigned port) {
    if (!options->is_configured)
        return;
    json_add_text(out, "name", name);
    json_add_text(out, "addr", options->host);
    if (port || options->port > 0)
        json_add_u64(out, "cluster_port", port ? port : (uint64_t)options->port);
    buf_printf(out, ",\"auth_timeout\":%g",
               options->auth_timeout_s > 0 ? options->auth_timeout_s : 2);
    if (options->route_count)
        buf_append_lit(out, ",\"urls\":[");
    for (size_t i = 0; i < options->route_count; i++)
        add_url(out, i, options->routes[i].host, options->routes[i].port);
    if (options->route_count)
        buf_append_char(out, ']');
    buf_printf(out, ",\"tls_timeout\":%g", options->tls.timeout_s);
    write_rules(out, &options->tls);
    json_add_u64(out, "pool_size", CLUSTER_LANES);
    if (options->write_deadline_ns)
        json_add_u64(out, "write_deadline", (uint64_t)options->write_deadline_ns);
    write_certificate(out, &options->tls);
}

static void write_settings(Buf *out, const VarzFacts *facts) {
    const Options *options = facts->options;
    const ClientOptions *clients = facts->clients;
    buf_append_char(out, '{');
    json_add_text(out, "server_id", clients->server_id);
    json_add_text(out, "server_name", clients->server_name);
    json_add_text(out, "version", clients->version);
    json_add_u64(out, "proto", 1);
    json_add_text_unless_empty(out, "git_commit", clients->git_commit);
    json_add_text(out, "go", clients->go);
    json_add_text(out, "host", clients->host);
    json_add_u64(out, "port", clients->port);
    if (clients->connect_url_count)
        json_add_list(out, "connect_urls", clients->connect_urls, clients->connect_url_count);
    if (clients->websocket_url_count)
        json_add_list(out, "ws_connect_urls", clients->websocket_urls,
                      clients->websocket_url_count);
    json_add_true_if(out, "auth_required",
                     options->authorization.is_configured || options->has_accounts);
    json_add_true_if(out, "tls_required", options->tls.is_set && !clients->is_tls_optional);
    json_add_true_if(out, "tls_verify", options->tls.is_set && options->tls.verify);
    json_add_name(out, "max_connections");
    buf_append_i64(out, options->max_connections);
    if (clients->max_subs)
        json_add_u64(out, "max_subscriptions", clients->max_subs);
    json_add_u64(out, "ping_interval", clients->ping_interval_ns);
    json_add_u64(out, "ping_max", clients->ping_max);
    json_add_text(out, "http_host", options->http_host);
    json_add_u64(out, "http_port", options->https_port ? 0 : facts->http_port);
    json_add_text(out, "http_base_path", options->http_base_path);
    json_add_u64(out, "https_port", options->https_port ? facts->http_port : 0);
    buf_printf(out, ",\"auth_timeout\":%g", (double)clients->auth_timeout_ns / NS_PER_S);
    json_add_u64(out, "max_control_line", clients->max_control_line);
    json_add_u64(out, "max_payload", clients->max_payload);
    json_add_u64(out, "max_pending", clients->max_pending);
    buf_append_lit(out, ",\"cluster\":{");
    write_cluster(out, &options->cluster, clients->cluster, facts->cluster_port);
    buf_append_lit(out, "},\"gateway\":{},\"leaf\":{");
    write_leafnodes(out, &options->leafnodes, facts->leaf_port);
    buf_append_lit(out, "},\"mqtt\":{");
    write_mqtt(out, &options->mqtt, clients->mqtt_port);
    buf_append_lit(out, "},\"websocket\":{");
    write_websocket(out, &options->websocket, clients->websocket_port);
    buf_append_char(out, '}');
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
    json_add_u64(out, "subscriptions", varz->sum.bus.subscriptions);
}

void varz_write_labels(Buf *out, const Options *options) {
    if (options->tags.count)
        json_add_list(out, "tags", options->tags.at, options->tags.count);
    if (options->metadata.count)
        json_add_map(out, "metadata", options->metadata.at, options->metadata.count);
    buf_append_lit(out, ",\"feature_flags\":");
    feature_flags_write(out, options);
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
                          uint64_t leafs) {
    json_add_name(out, name);
    buf_printf(out, "{\"clients\":%llu,\"routes\":%llu,\"gateways\":0,\"leafs\":%llu}",
               (unsigned long long)clients, (unsigned long long)routes, (unsigned long long)leafs);
}

static void write_slow(Buf *out, const ServerStats *sum) {
    write_by_kind(out, "slow_consumer_stats", sum->clients.slow_consumers,
                  sum->routes.slow_consumers, sum->leafs.slow_consumers);
}

static void write_stale(Buf *out, const ServerStats *sum) {
    write_by_kind(out, "stale_connection_stats", sum->clients.stale_connections,
                  sum->routes.stale_connections, sum->leafs.stale_connections);
}

static void write_operators(Buf *out, const OperatorOptions *operators) {
    Arena *arena = arena_new_small();
    if (operators->tokens.count) {
        json_add_list(out, "trusted_operators_jwt", operators->tokens.at, operators->tokens.count);
        json_add_name(out, "trusted_operators_claim");
        buf_append_char(out, '[');
    }
    for (size_t i = 0; i < operators->tokens.count; i++) {
        OperatorClaims claims;
        if (i)
            buf_append_char(out, ',');
        Status status = claims_read_operator(operators->tokens.at[i], arena, NULL, &claims);
        buf_append(out, status == OK ? claims.jwt.payload : LIT("null"));
    }
    if (operators->tokens.count)
        buf_append_char(out, ']');
    arena_free(arena);
}

static void write_proxies(Buf *out, const TextList *keys) {
    for (size_t i = 0; i < keys->count; i++) {
        buf_append(out, i ? LIT(",{") : LIT(",\"proxies\":{\"trusted\":[{"));
        json_add_text(out, "key", keys->at[i]);
        buf_append(out, i + 1 < keys->count ? LIT("}") : LIT("}]}"));
    }
}

static void finish(Gather *gather) {
    Varz *varz = CONTAINER_OF(gather, Varz, gather);
    const VarzFacts *facts = varz->facts;
    Buf *out = &varz->page->body;
    add_clients(&varz->sum.clients, gather->main->clients);
    write_settings(out, facts);
    write_jetstream(out, varz, true);
    write_process(out, facts, clock_wall_ns());
    write_traffic(out, varz, gather->main);
    buf_append_lit(out, ",\"http_req_stats\":");
    pages_write_counts(facts->pages, out);
    json_add_time(out, "config_load_time", facts->monitor->config_load_ns);
    json_add_text(out, "config_digest", slice_of_text(facts->options->digest));
    varz_write_labels(out, facts->options);
    write_operators(out, &facts->options->operators);
    json_add_text_unless_empty(out, "system_account", facts->monitor->system_account);
    if (account_directory_pinned_refusals(facts->directory) > 0)
        json_add_u64(out, "pinned_account_fails",
                     account_directory_pinned_refusals(facts->directory));
    ocsp_peers_write_varz(facts->ocsp_peers, out);
    write_slow(out, &varz->sum);
    write_stale(out, &varz->sum);
    buf_append_lit(out, ",\"disk_io_wait_stats\":{\"waiters\":0,\"waits\":0,\"wait_time\":0,"
                        "\"max_wait_time\":0}");
    write_proxies(out, &facts->options->proxies);
    write_certificate(out, &facts->options->tls);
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

/* What no server should have is left out while there is none. */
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

static void finish_statsz(Gather *gather) {
    Varz *varz = CONTAINER_OF(gather, Varz, gather);
    const VarzFacts *facts = varz->facts;
    const ClientsStats *clients = &varz->sum.clients;
    double seconds = (double)(clock_wall_ns() - facts->start_ns) / NS_PER_S;
    Buf *out = &varz->page->body;
    add_clients(&varz->sum.clients, gather->main->clients);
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
    json_add_u64(out, "active_servers", 1 + remote_count(gather->main));
    if (facts->monitor->jetstream)
        write_jetstream(out, varz, false);
    json_add_u64(out, "gomaxprocs", (uint64_t)facts->options->workers);
    buf_append_char(out, '}');
    page_finish(varz->page);
    mem_free(varz->is_active);
    buf_done(&varz->routes);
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
        cluster_each_lane(here->cluster, add_route, &varz->routes);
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
