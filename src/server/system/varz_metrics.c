/* The stats of /varz and /accstatz on /metrics: gnatsd_varz_*, gnatsd_accstatz_*. */
#include "base/vec.h"
#include "config/version.h"
#include "io/clock.h"
#include "io/process.h"
#include "io/thread.h"
#include "monitor/metrics_text.h"
#include "server/certificates.h"
#include "server/system/server_stats.h"
#include "server/system/varz.h"

/* More have no series of their own. */
enum { ACCOUNTS_MAX = 1000 };

typedef struct AccountStats {
    ClientsStats clients;
    LinkCounts routes; /* and gateways */
    LeafStats leafs;
} AccountStats;

typedef struct VarzMetrics {
    const VarzFacts *facts;
    ServerStats sum;
    S3Stats s3;
    RedisStats redis;
    VEC(AccountStats) accounts;
} VarzMetrics;

typedef struct Metric {
    const char *name;
    uint64_t value;
} Metric;

static void *begin(void *cookie) {
    VarzMetrics *all = mem_zalloc(sizeof *all);
    all->facts = cookie;
    return all;
}

static void visit(void *state, Worker *here) {
    VarzMetrics *all = state;
    server_stats_add(&all->sum, here);
    if (all->facts->s3)
        s3_port_add_stats(all->facts->s3, here, &all->s3);
    if (all->facts->redis)
        redis_port_add_stats(all->facts->redis, here, &all->redis);
    size_t count = bus_account_count(here->bus);
    while (here->index == 0 && all->accounts.len < count && all->accounts.len < ACCOUNTS_MAX)
        vec_push(&all->accounts, (AccountStats){0});
    for (size_t i = 0; i < all->accounts.len; i++) {
        ClientsStats clients;
        clients_account_stats(here->clients, i, &clients);
        clients_stats_add(&all->accounts.at[i].clients, &clients);
        cluster_account_stats(here->cluster, LINK_ROUTE, i, &all->accounts.at[i].routes);
        cluster_account_stats(here->cluster, LINK_GATEWAY, i, &all->accounts.at[i].routes);
        if (here->leafnodes)
            leafnodes_account_stats(here->leafnodes, i, &all->accounts.at[i].leafs);
    }
}

/* Whoever made the names gave them no other help than their last part. */
static void write_stats(const Metric *rows, size_t count, Slice labels, Buf *out) {
    for (size_t i = 0; i < count; i++)
        metric_one(out, rows[i].name, METRIC_GAUGE, rows[i].name + sizeof "gnatsd_varz_" - 1,
                   labels, rows[i].value);
}

static void write_server(const VarzMetrics *all, Slice labels, Buf *out) {
    const ClientsStats *clients = &all->sum.clients;
    const LeafStats *leafs = &all->sum.leafs;
    const ServerFlow flow = server_stats_flow(&all->sum);
    const ClientOptions *options = all->facts->clients;
    const Metric rows[] = {
        {"gnatsd_varz_connections", clients->open},
        {"gnatsd_varz_total_connections", clients->total},
        {"gnatsd_varz_leafnodes", leafs->open},
        {"gnatsd_varz_routes", all->sum.routes.lanes},
        {"gnatsd_varz_subscriptions", all->sum.bus.subscriptions},
        {"gnatsd_varz_in_msgs", flow.in_msgs},
        {"gnatsd_varz_in_bytes", flow.in_bytes},
        {"gnatsd_varz_out_msgs", flow.out_msgs},
        {"gnatsd_varz_out_bytes", flow.out_bytes},
        {"gnatsd_varz_slow_consumers", server_stats_slow(&all->sum)},
        {"gnatsd_varz_stale_connections", server_stats_stale(&all->sum)},
        {"gnatsd_varz_stalled_clients", clients->stalled_clients},
        {"gnatsd_varz_mem", process_rss_bytes()},
        {"gnatsd_varz_cores", thread_cpu_count()},
        {"gnatsd_varz_gomaxprocs", (uint64_t)all->facts->options->workers},
        {"gnatsd_varz_max_connections", options->max_connections},
        {"gnatsd_varz_max_payload", options->max_payload},
        {"gnatsd_varz_max_pending", options->max_pending},
        {"gnatsd_varz_start", (uint64_t)all->facts->start_ns / NS_PER_MS},
        {"gnatsd_varz_config_load_time", (uint64_t)all->facts->monitor->config_load_ns / NS_PER_MS},
    };
    write_stats(rows, sizeof rows / sizeof rows[0], labels, out);
    metric_one(out, "holdwater_dropped_responses_total", METRIC_COUNTER,
               "Requests to other accounts that max_pending_responses ended unanswered", labels,
               all->sum.dropped_responses);
}

static void write_jetstream(const VarzMetrics *all, Slice labels, Buf *out) {
    const JetStreamOptions *js = all->facts->monitor->jetstream;
    const JetStreamUsage *usage = &all->sum.usage;
    const Metric rows[] = {
        {"gnatsd_varz_jetstream_config_max_memory", (uint64_t)js->max_memory},
        {"gnatsd_varz_jetstream_config_max_storage", (uint64_t)js->max_file},
        {"gnatsd_varz_jetstream_stats_memory", usage->memory},
        {"gnatsd_varz_jetstream_stats_storage", usage->storage},
        {"gnatsd_varz_jetstream_stats_reserved_memory", usage->reserved_memory},
        {"gnatsd_varz_jetstream_stats_reserved_storage", usage->reserved_storage},
        {"gnatsd_varz_jetstream_stats_api_errors", usage->api_errors},
    };
    write_stats(rows, sizeof rows / sizeof rows[0], labels, out);
    metric_one(out, "gnatsd_varz_jetstream_stats_api_total", METRIC_COUNTER,
               "jetstream_stats_api_total", labels, usage->api_total);
}

static void write_accounts(const VarzMetrics *all, Bus *bus, Slice common, Buf *out) {
    static const char *const names[] = {
        "gnatsd_accstatz_current_connections", "gnatsd_accstatz_total_connections",
        "gnatsd_accstatz_leaf_nodes",          "gnatsd_accstatz_subscriptions",
        "gnatsd_accstatz_sent_messages",       "gnatsd_accstatz_sent_bytes",
        "gnatsd_accstatz_received_messages",   "gnatsd_accstatz_received_bytes",
        "gnatsd_accstatz_slow_consumers"};
    Buf labels = {0};
    for (size_t f = 0; f < sizeof names / sizeof names[0] && all->accounts.len; f++) {
        metric_family(out, names[f], METRIC_GAUGE, names[f] + sizeof "gnatsd_accstatz_" - 1);
        for (size_t i = 0; i < all->accounts.len; i++) {
            const ClientsStats *clients = &all->accounts.at[i].clients;
            const LinkCounts *routes = &all->accounts.at[i].routes;
            const LeafStats *leafs = &all->accounts.at[i].leafs;
            const uint64_t values[] = {
                clients->open,
                clients->total,
                leafs->open,
                clients->subscriptions,
                clients->out_msgs + routes->out_msgs + leafs->out_msgs,
                clients->out_bytes + routes->out_bytes + leafs->out_bytes,
                clients->in_msgs + routes->in_msgs + leafs->in_msgs,
                clients->in_bytes + routes->in_bytes + leafs->in_bytes,
                clients->slow_consumers + leafs->slow_consumers,
            };
            Slice name = account_name(bus_account(bus, i));
            buf_clear(&labels);
            buf_append(&labels, common);
            metric_label(&labels, "account", name);
            metric_label(&labels, "account_id", name);
            metric_label(&labels, "account_name", name);
            metric_u64(out, names[f], buf_slice(&labels), values[f]);
        }
    }
    buf_done(&labels);
}

typedef struct TermSeries {
    Slice labels;
    Buf *out;
    bool has_family;
} TermSeries;

static void write_term(void *cookie, const TlsTerm *term) {
    static const char name[] = "holdwater_certificate_not_after_seconds";
    TermSeries *series = cookie;
    Buf labels = {0};
    if (!series->has_family)
        metric_family(series->out, name, METRIC_GAUGE, "When a certificate ends, as a Unix time.");
    series->has_family = true;
    buf_append(&labels, series->labels);
    metric_label(&labels, "file", term->file);
    metric_i64(series->out, name, buf_slice(&labels), term->ends_ns / (int64_t)NS_PER_S);
    buf_done(&labels);
}

static void write_build(const VarzFacts *facts, Slice common, Buf *out) {
    Buf labels = {0};
    buf_append(&labels, common);
    metric_label(&labels, "server_name", facts->monitor->server_name);
    metric_label(&labels, "release", LIT(VERSION_OURS));
    metric_label(&labels, "build", slice_of_text(version_build()));
    metric_one(out, "holdwater_build_info", METRIC_GAUGE, "1, with the release and the build",
               buf_slice(&labels), 1);
    buf_done(&labels);
}

static void write(void *state, Worker *main, Slice labels, Buf *out) {
    VarzMetrics *all = state;
    double seconds = (double)(clock_wall_ns() - all->facts->start_ns) / NS_PER_S;
    Buf version = {0};
    server_stats_add(&all->sum, main);
    write_server(all, labels, out);
    metric_family(out, "gnatsd_varz_cpu", METRIC_GAUGE, "cpu");
    metric_double(out, "gnatsd_varz_cpu", labels,
                  seconds > 0 ? (double)process_cpu_ns() / NS_PER_S / seconds * 100 : 0);
    buf_append(&version, labels);
    metric_label(&version, "value", all->facts->clients->version);
    metric_one(out, "gnatsd_varz_version", METRIC_GAUGE, "version", buf_slice(&version), 1);
    buf_done(&version);
    write_build(all->facts, labels, out);
    TermSeries series = {labels, out, false};
    certificates_each(all->facts->options, write_term, &series);
    if (all->facts->monitor->jetstream) {
        write_jetstream(all, labels, out);
        backup_status_write_metrics(out, all->facts->backup, labels);
    }
    if (all->facts->s3) {
        s3_port_add_stats(all->facts->s3, main, &all->s3);
        s3_stats_write_metrics(&all->s3, labels, out);
    }
    if (all->facts->redis)
        redis_stats_write_metrics(&all->redis, labels, out);
    write_accounts(all, main->all[0]->bus, labels, out);
}

static void done(void *state) {
    VarzMetrics *all = state;
    s3_stats_done(&all->s3);
    vec_done(&all->accounts);
    mem_free(all);
}

MetricsPart varz_metrics(const VarzFacts *facts) {
    return (MetricsPart){(void *)(uintptr_t)facts, begin, visit, write, done};
}
