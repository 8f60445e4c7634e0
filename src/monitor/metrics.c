#include "monitor/metrics.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/vec.h"
#include "catalog/health/settled_check.h"
#include "journal/progress.h"
#include "journal/store_space.h"
#include "monitor/gather.h"
#include "monitor/metrics_assets.h"
#include "monitor/metrics_cluster.h"
#include "monitor/metrics_disk.h"
#include "monitor/metrics_gateways.h"
#include "monitor/metrics_store.h"
#include "monitor/metrics_text.h"
#include "monitor/verdict.h"
#include "stream/lifecycle/stream_lifecycle.h"

/* Streams and consumers on a page, each, unless it is asked for more. */
enum { ASSETS_DEFAULT = 1000 };

static const char LONGEST_TURN[] = "holdwater_worker_longest_turn_seconds";

typedef struct Metrics {
    Gather gather;
    Page *page;
    const MetricsFacts *facts;
    void *part;
    bool is_recovering;
    Status journal;
    JetStreamUsage usage;
    VEC(JetStreamUsage) by_account;
    uint64_t failed_writes;
    StoreStats store;
    ReplicationStats replication;
    GatewayServers gateways;
    Health health;
    Verdict verdict;
    Health settled; /* a scrape asks no other server, so this one's answer stands for all */
    AssetSamples assets;
    Buf prefix, account;            /* as asked for */
    VEC(uint64_t) longest_turns_ns; /* by worker */
    Buf labels;                     /* of JetStream's series; empty until the text begins */
    Buf tail;                       /* what follows the series of streams and consumers */
} Metrics;

static void begin_worker(Metrics *all, Worker *here) {
    JetStream *js = here->jetstream;
    if (all->part)
        all->facts->part.visit(all->part, here);
    vec_push(&all->longest_turns_ns, worker_take_longest_turn_ns(here));
    gateway_servers_add(&all->gateways, here);
    if (js == NULL)
        return;
    monitor_add_usage(here, &all->usage);
    replication_stats_add(&all->replication, js);
    health_visit(&all->health, js);
    verdict_visit(&all->verdict, js);
    if (all->verdict.diagnosis && !diagnosis_is_degraded(all->verdict.diagnosis))
        health_visit(&all->settled, js);
    Status status = journal_shown_health(js->journal);
    if (all->journal != ERR_IO && status != OK)
        all->journal = status;
    if (here->index == 0)
        store_stats_take(js, &all->store);
    for (size_t i = 0; i < all->by_account.len; i++) {
        all->by_account.at[i].memory += js->usage[i].memory;
        all->by_account.at[i].storage += js->usage[i].storage;
    }
    void *stream;
    uint64_t group;
    all->failed_writes += js->former_failed_writes;
    for (size_t at = 0; map64_next(&js->streams, &at, &group, &stream);)
        all->failed_writes += ((const Stream *)stream)->failed_writes;
    asset_samples_begin(&all->assets, js);
}

static void visit(Gather *gather, Worker *here) {
    Metrics *all = CONTAINER_OF(gather, Metrics, gather);
    if (stream_walk_is_over(&all->assets.walk))
        begin_worker(all, here);
    if (!asset_samples_take_some(&all->assets, here->jetstream))
        gather_visit_again(gather);
}

/* --- the text --- */

static void write_labels(const MonitorFacts *facts, const MetaView *meta, Buf *out) {
    metric_label(out, "server_id", facts->server_id);
    metric_label(out, "server_name", facts->server_name);
    if (facts->jetstream)
        metric_label(out, "domain", facts->jetstream->domain);
    metric_label(out, "cluster", meta->cluster);
    metric_label(out, "meta_leader", meta->group.leader);
    metric_label(out, "is_meta_leader", meta_view_leads(meta) ? LIT("true") : LIT("false"));
}

static void write_server(Metrics *all, Slice labels, Buf *out) {
    const JetStreamOptions *js = all->facts->monitor->jetstream;
    metric_one(out, "jetstream_server_jetstream_disabled", METRIC_GAUGE,
               "JetStream disabled or not", labels, js == NULL || all->replication.meta.is_removed);
    if (js == NULL)
        return;
    metric_family(out, "jetstream_server_max_memory", METRIC_GAUGE, "JetStream Max Memory");
    metric_i64(out, "jetstream_server_max_memory", labels, js->max_memory);
    metric_family(out, "jetstream_server_max_storage", METRIC_GAUGE, "JetStream Max Storage");
    metric_i64(out, "jetstream_server_max_storage", labels, js->max_file);
    if (all->is_recovering)
        return;
    const JetStreamUsage *usage = &all->usage;
    metric_one(out, "jetstream_server_total_streams", METRIC_GAUGE,
               "Total number of streams in JetStream", labels, usage->streams);
    metric_one(out, "jetstream_server_total_consumers", METRIC_GAUGE,
               "Total number of consumers in JetStream", labels, usage->consumers);
    metric_one(out, "jetstream_server_total_messages", METRIC_GAUGE,
               "Total number of stored messages in JetStream", labels, usage->messages);
    metric_one(out, "jetstream_server_total_message_bytes", METRIC_GAUGE,
               "Total number of bytes stored in JetStream", labels, usage->bytes);
    metric_one(out, "nats_jetstream_server_store_failed_writes", METRIC_GAUGE,
               "Writes that a stream, an account or the store could not take, since the start",
               labels, all->failed_writes);
}

/* Consumers that came during the walk are not in the total. */
static uint64_t left_out(uint64_t total, const AssetRange *range) {
    return total > range->taken ? total - range->taken : 0;
}

/* What was left out can be asked for, and an alarm can see it. */
static void write_left_out(const Metrics *all, Slice labels, Buf *out) {
    const AssetRange *streams = &all->assets.streams, *consumers = &all->assets.consumers;
    if (streams->is_wanted)
        metric_one(out, "holdwater_metrics_streams_left_out", METRIC_GAUGE,
                   "Streams without series of their own on this page", labels,
                   left_out(all->usage.streams, streams));
    if (consumers->is_wanted)
        metric_one(out, "holdwater_metrics_consumers_left_out", METRIC_GAUGE,
                   "Consumers without series of their own on this page", labels,
                   left_out(all->usage.consumers, consumers));
}

/* -1 = no limit. */
typedef struct AccountFamily {
    const char *name, *help;
} AccountFamily;

static void write_accounts(Metrics *all, Slice common, Buf *out) {
    static const AccountFamily families[] = {
        {"jetstream_account_max_memory", "Memory that an account may use, -1 without a limit"},
        {"jetstream_account_max_storage", "Storage that an account may use, -1 without a limit"},
        {"jetstream_account_memory_used", "Bytes of an account's messages in memory"},
        {"jetstream_account_storage_used", "Bytes of an account's messages on disk"},
    };
    const JetStreamOptions *js = all->facts->monitor->jetstream;
    Buf labels = {0};
    for (size_t f = 0; f < 4; f++) {
        metric_family(out, families[f].name, METRIC_GAUGE, families[f].help);
        for (size_t i = 0; i < all->by_account.len; i++) {
            const JetStreamAccountLimits *limits = jetstream_tier(jetstream_limits(js, i), 1);
            const JetStreamUsage *usage = &all->by_account.at[i];
            const int64_t values[] = {limits->max_memory, limits->max_file, (int64_t)usage->memory,
                                      (int64_t)usage->storage};
            Slice name = account_name(bus_account(all->page->home->all[0]->bus, i));
            if (!js->account_is_enabled[i])
                continue;
            buf_clear(&labels);
            buf_append(&labels, common);
            metric_label(&labels, "account", name);
            metric_label(&labels, "account_name", name);
            metric_label(&labels, "account_id", name);
            metric_i64(out, families[f].name, buf_slice(&labels), values[f]);
        }
    }
    buf_done(&labels);
}

static void write_health(Metrics *all, Slice labels, Buf *out) {
    bool is_well = !all->is_recovering && all->journal == OK && health_is_good(&all->health);
    metric_one(out, "gnatsd_healthz_status", METRIC_GAUGE, "0 when healthy, else 1", labels,
               !is_well);
    if (all->facts->monitor->jetstream == NULL)
        return;
    metric_one(out, "holdwater_recovering", METRIC_GAUGE, "1 while the store is read at a start",
               labels, all->is_recovering);
    if (all->is_recovering)
        metric_one(out, "holdwater_streams_not_ready", METRIC_GAUGE,
                   "Streams that are not ready yet", labels,
                   journal_progress_names(all->facts->monitor->recovery, 0, NULL));
}

static void write_findings(Metrics *all, Slice labels, Buf *out) {
    Buf unsettled = {0};
    settled_check_write_reason(&unsettled, all->facts->monitor->server_name, &all->settled,
                               all->journal);
    verdict_finish(&all->verdict, buf_slice(&unsettled));
    if (all->facts->monitor->jetstream || all->verdict.own.findings.all.len)
        verdict_write_metrics(&all->verdict, labels, out);
    buf_done(&unsettled);
}

static void write_turn(Slice common, const char *worker, uint64_t turn_ns, Buf *out) {
    Buf labels = {0};
    buf_append(&labels, common);
    metric_label(&labels, "worker", slice_of_text(worker));
    metric_double(out, LONGEST_TURN, buf_slice(&labels), (double)turn_ns / 1e9);
    buf_done(&labels);
}

static void write_turns(Metrics *all, Slice common, Buf *out) {
    metric_family(out, LONGEST_TURN, METRIC_GAUGE,
                  "Longest turn of a worker since this page was last asked for");
    for (size_t i = 0; i < all->longest_turns_ns.len; i++) {
        char number[24];
        (void)snprintf(number, sizeof number, "%zu", i);
        write_turn(common, number, all->longest_turns_ns.at[i], out);
    }
    write_turn(common, "main", worker_take_longest_turn_ns(all->gather.main), out);
}

static void metrics_free(Metrics *all) {
    if (all->part)
        all->facts->part.done(all->part);
    replication_stats_done(&all->replication);
    gateway_servers_done(&all->gateways);
    health_done(&all->health);
    health_done(&all->settled);
    verdict_done(&all->verdict);
    asset_samples_done(&all->assets);
    vec_done(&all->by_account);
    vec_done(&all->longest_turns_ns);
    buf_done(&all->labels);
    buf_done(&all->tail);
    buf_done(&all->prefix);
    buf_done(&all->account);
    mem_free(all);
}

/* Takes text. The prefix is like the exporter's -prefix: one for all that it would name. */
static void add_to_page(Metrics *all, Buf *text) {
    static const Slice named[] = {LIT("gnatsd_"), LIT("jetstream_")};
    if (all->prefix.len)
        metrics_rename(&all->page->body, buf_slice(text), named, 2, buf_slice(&all->prefix));
    else
        buf_append(&all->page->body, buf_slice(text));
    buf_done(text);
}

/* Writes all that a reload may change, so later steps need only the samples. */
static void write_totals(Metrics *all, Buf *out) {
    Buf id = {0};
    metric_label(&id, "server_id", all->facts->monitor->server_id);
    write_labels(all->facts->monitor, &all->replication.meta, &all->labels);
    Slice common = buf_slice(&all->labels);
    if (all->part)
        all->facts->part.write(all->part, all->gather.main, buf_slice(&id), out);
    write_health(all, buf_slice(&id), out);
    write_findings(all, buf_slice(&id), out);
    write_turns(all, buf_slice(&id), out);
    write_server(all, common, out);
    gateway_servers_finish(&all->gateways);
    gateway_metrics_write(&all->gateways, all->page->home->cluster, buf_slice(&id), &all->tail);
    if (all->facts->monitor->jetstream && !all->is_recovering) {
        write_accounts(all, common, out);
        write_left_out(all, buf_slice(&id), &all->tail);
        replication_stats_write(&all->replication, buf_slice(&id), &all->tail);
        store_stats_write(&all->store, &all->usage, all->journal, buf_slice(&id), &all->tail);
    }
    buf_done(&id);
}

static void finish(Gather *gather) {
    Metrics *all = CONTAINER_OF(gather, Metrics, gather);
    Buf text = {0};
    if (all->labels.len == 0) {
        write_totals(all, &text);
        asset_samples_sort(&all->assets);
    }
    bool is_whole = asset_samples_write_some(&all->assets, buf_slice(&all->labels), &text);
    add_to_page(all, &text);
    if (!is_whole) {
        gather_finish_again(gather);
        return;
    }
    add_to_page(all, &all->tail);
    disk_metrics_finish_page(all->page, all->facts->monitor);
    metrics_free(all);
}

static bool is_name(Slice text) {
    for (size_t i = 0; i < text.len; i++) {
        char c = text.ptr[i];
        bool is_letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
        if (!is_letter && (i == 0 || c < '0' || c > '9'))
            return false;
    }
    return true;
}

/* A request that names streams or consumers explicitly gets all of them, unless it sets a limit. */
static bool read_range(Page *page, Slice name, int64_t offset, int64_t limit, AssetRange *range) {
    Slice asked = {0};
    bool is_explicit = page_text(page, name, &asked) && asked.len > 0;
    range->is_wanted = true;
    range->skip = offset > 0 ? (uint64_t)offset : 0;
    range->left = limit > 0 ? (uint64_t)limit : is_explicit ? UINT64_MAX : ASSETS_DEFAULT;
    return page_bool(page, name, &range->is_wanted);
}

static bool read_parameters(Page *page, Metrics *all) {
    int64_t offset = 0, limit = 0;
    Slice text;
    if (page_text(page, LIT("acc"), &text))
        buf_append(&all->account, text);
    if (page_text(page, LIT("prefix"), &text)) {
        buf_append(&all->prefix, text);
        if (!is_name(text)) {
            page_fail(page, 400, "Error decoding prefix: letters, digits and _ only");
            return false;
        }
        buf_append(&all->prefix, text.len ? LIT("_") : LIT(""));
    }
    all->assets.account = buf_slice(&all->account);
    return page_int(page, LIT("offset"), &offset) && page_int(page, LIT("limit"), &limit) &&
           read_range(page, LIT("streams"), offset, limit, &all->assets.streams) &&
           read_range(page, LIT("consumers"), offset, limit, &all->assets.consumers);
}

static void metrics_page(Page *page, void *cookie) {
    const MetricsFacts *facts = cookie;
    Metrics *all = mem_zalloc(sizeof *all);
    *all = (Metrics){.gather = {.visit = visit, .finish = finish},
                     .settled.scope = HEALTH_BUSY,
                     .page = page,
                     .facts = facts,
                     .is_recovering = monitor_is_recovering(facts->monitor)};
    if (!read_parameters(page, all)) {
        metrics_free(all);
        return;
    }
    page->is_metrics = true;
    verdict_begin(&all->verdict);
    if (facts->part.begin)
        all->part = facts->part.begin(facts->part.cookie);
    if (all->is_recovering) { /* the workers are the recovery's */
        all->gather.main = page->home;
        finish(&all->gather);
        return;
    }
    for (size_t i = 0; i < bus_account_count(page->home->all[0]->bus); i++)
        vec_push(&all->by_account, (JetStreamUsage){0});
    gather_start(&all->gather, page->home);
}

void metrics_add_page(Pages *pages, const MetricsFacts *facts) {
    pages_add(pages, LIT("/metrics"), metrics_page, (void *)(uintptr_t)facts);
}
