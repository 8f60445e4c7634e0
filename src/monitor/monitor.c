#include "monitor/monitor.h"

#include "io/clock.h"
#include "journal/progress.h"
#include "monitor/monitor_pages.h"
#include "proto/json_members.h"
#include "stream/consumer/consumer_set.h"

#define SYNC_DEFAULT_NS (120 * (uint64_t)NS_PER_S)

void monitor_add_pages(Pages *pages, const MonitorFacts *facts) {
    void *cookie = (void *)(uintptr_t)facts;
    pages_add(pages, LIT("/subsz"), subsz_page, cookie);
    pages_add(pages, LIT("/subscriptionsz"), subsz_page, cookie);
    pages_add(pages, LIT("/jsz"), jsz_page, cookie);
    pages_add(pages, LIT("/healthz"), healthz_page, cookie);
    pages_add(pages, LIT("/routez"), routez_page, cookie);
    pages_add(pages, LIT("/gatewayz"), gatewayz_page, cookie);
    pages_add(pages, LIT("/raftz"), raftz_page, cookie);
    pages_add(pages, LIT("/ipqueuesz"), ipqueuesz_page, NULL);
    pages_add(pages, LIT("/leafz"), leafz_page, cookie);
    pages_add(pages, LIT("/clusterz"), clusterz_page, cookie);
    pages_add(pages, LIT("/diskz"), diskz_page, cookie);
    pages_add(pages, LIT("/scrubz"), scrubz_page, cookie);
    pages_add(pages, LIT("/streamz"), streamz_page, cookie);
}

void monitor_add_actions(Pages *pages, const MonitorFacts *facts) {
    pages_add(pages, LIT("/scrub"), scrub_start_page, (void *)(uintptr_t)facts);
}

bool monitor_is_recovering(const MonitorFacts *facts) {
    return facts->jetstream && facts->recovery && !journal_progress_is_ready(facts->recovery);
}

void monitor_write_backup(Buf *out, const MonitorFacts *facts) {
    if (!facts->jetstream || !facts->write_backup || monitor_is_recovering(facts))
        return;
    buf_append_lit(out, ",\"backup\":");
    facts->write_backup(facts->cookie, out);
}

void monitor_write_head(Buf *out, const MonitorFacts *facts) {
    json_add_text(out, "server_id", facts->server_id);
    json_add_time(out, "now", clock_wall_ns());
}

void monitor_write_js_config(Buf *out, const MonitorFacts *facts, bool has_dir) {
    const JetStreamOptions *js = facts->jetstream;
    json_add_name(out, "config");
    buf_printf(out, "{\"max_memory\":%lld,\"max_storage\":%lld", (long long)js->max_memory,
               (long long)js->max_file);
    if (has_dir && !monitor_is_recovering(facts)) /* which may choose another */
        json_add_text(out, "store_dir", slice_of_text(js->journal.log.dir));
    /* Tools look at sync_always only where there is an interval, so nats-server tells its default.
     */
    json_add_u64(out, "sync_interval",
                 js->journal.log.sync_interval_ns ? js->journal.log.sync_interval_ns
                                                  : SYNC_DEFAULT_NS);
    json_add_true_if(out, "sync_always", js->journal.log.sync_interval_ns == 0);
    json_add_text_unless_empty(out, "domain", js->domain);
    json_add_text_unless_empty(out, "unique_tag", js->unique_tag);
    json_add_true_if(out, "strict", js->limits.is_strict);
    buf_append_char(out, '}');
}

void monitor_write_js_limits(Buf *out, const MonitorFacts *facts) {
    const JetStreamOptions *js = facts->jetstream;
    const struct {
        const char *name;
        int64_t value; /* 0: not set */
    } limits[] = {
        {"max_request_batch", js->limits.max_request_batch},
        {"max_ack_pending", js->limits.max_ack_pending},
        {"max_ha_assets", js->max_ha_assets},
        {"max_duplicate_window", js->limits.duplicate_window_max_ns},
        {"max_batch_inflight_per_stream", js->batch.max_inflight_per_stream},
        {"max_batch_inflight_total", js->batch.max_inflight_total},
        {"max_batch_size", js->batch.max_msgs},
        {"max_batch_timeout", js->batch.timeout_ns},
        {"default_max_consumers", js->max_consumers_default},
    };
    buf_append_lit(out, ",\"limits\":{");
    for (size_t i = 0; i < sizeof limits / sizeof limits[0]; i++) {
        if (limits[i].value == 0)
            continue;
        json_add_name(out, limits[i].name);
        buf_append_i64(out, limits[i].value);
    }
    buf_append_char(out, '}');
}

static void add_stream(JetStreamUsage *sum, const Stream *stream) {
    size_t consumers = consumer_set_visible_count(stream->serving);
    sum->consumers += consumers;
    sum->groups += stream->is_replicated && stream->config->num_replicas > 1;
    sum->streams_led += stream->is_started;
    sum->consumers_led += stream->is_started ? consumers : 0;
}

void monitor_add_usage(Worker *here, JetStreamUsage *sum) {
    JetStream *js = here->jetstream;
    if (js == NULL)
        return;
    for (size_t i = 0; i < bus_account_count(here->bus); i++) {
        const JetStreamUsage *usage = &js->usage[i];
        sum->memory += usage->memory;
        sum->storage += usage->storage;
        sum->reserved_memory += usage->reserved_memory;
        sum->reserved_storage += usage->reserved_storage;
        sum->streams += usage->streams;
        sum->messages += usage->messages;
        sum->bytes += usage->bytes;
        sum->blob_messages += usage->blob_messages;
        sum->blob_bytes += usage->blob_bytes;
        sum->api_total += usage->api_total;
        sum->api_errors += usage->api_errors;
    }
    void *stream;
    uint64_t group;
    for (size_t at = 0; map64_next(&js->streams, &at, &group, &stream);)
        add_stream(sum, stream);
    sum->groups += js->catalog && jetstream_is_clustered(js);
}
