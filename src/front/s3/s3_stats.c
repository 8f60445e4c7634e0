#include "front/s3/s3_stats.h"

#include "base/assert.h"
#include "io/clock.h"
#include "monitor/metrics_text.h"
#include "object/object_memory.h"
#include "proto/json_members.h"

static const char *const STATUS_LABELS[S3_STATUS_CLASSES] = {"none", "1xx", "2xx",
                                                             "3xx",  "4xx", "5xx"};

static const struct {
    uint64_t limit_ms;
    const char *label;
} DURATIONS[S3_DURATION_BUCKETS] = {{1, "0.001"},  {5, "0.005"},  {25, "0.025"},
                                    {100, "0.1"},  {500, "0.5"},  {2500, "2.5"},
                                    {10000, "10"}, {60000, "60"}, {0, "+Inf"}};

static S3OperationStats *operation_of(S3Stats *stats, const char *name) {
    size_t at = 0;
    while (at < stats->operations.len && strcmp(stats->operations.at[at].name, name) < 0)
        at++;
    if (at == stats->operations.len || strcmp(stats->operations.at[at].name, name) != 0) {
        vec_push(&stats->operations, (S3OperationStats){0});
        S3OperationStats *slot = &stats->operations.at[at];
        memmove(slot + 1, slot, (stats->operations.len - 1 - at) * sizeof *slot);
        *slot = (S3OperationStats){.name = name};
    }
    return &stats->operations.at[at];
}

void s3_stats_count(S3Stats *stats, const char *operation, unsigned status, uint64_t duration_ns) {
    S3OperationStats *counts = operation_of(stats, operation);
    size_t bucket = 0;

    ASSERT(status / 100 < S3_STATUS_CLASSES);
    while (bucket + 1 < S3_DURATION_BUCKETS && duration_ns > DURATIONS[bucket].limit_ms * NS_PER_MS)
        bucket++;
    counts->by_status[status / 100]++;
    counts->by_duration[bucket]++;
    counts->duration_ns += duration_ns;
}

void s3_stats_add(S3Stats *sum, const S3Stats *more) {
    sum->connections += more->connections;
    sum->total_connections += more->total_connections;
    sum->in_bytes += more->in_bytes;
    sum->out_bytes += more->out_bytes;
    for (size_t i = 0; i < more->operations.len; i++) {
        const S3OperationStats *from = &more->operations.at[i];
        S3OperationStats *to = operation_of(sum, from->name);
        for (size_t k = 0; k < S3_STATUS_CLASSES; k++)
            to->by_status[k] += from->by_status[k];
        for (size_t k = 0; k < S3_DURATION_BUCKETS; k++)
            to->by_duration[k] += from->by_duration[k];
        to->duration_ns += from->duration_ns;
    }
}

void s3_stats_done(S3Stats *stats) {
    vec_done(&stats->operations);
}

void s3_stats_write_json(const S3Stats *stats, Buf *out) {
    uint64_t by_status[S3_STATUS_CLASSES] = {0}, requests = 0;

    for (size_t i = 0; i < stats->operations.len; i++) {
        for (size_t k = 0; k < S3_STATUS_CLASSES; k++) {
            by_status[k] += stats->operations.at[i].by_status[k];
            requests += stats->operations.at[i].by_status[k];
        }
    }
    json_add_u64(out, "connections", stats->connections);
    json_add_u64(out, "total_connections", stats->total_connections);
    json_add_u64(out, "requests", requests);
    json_add_u64(out, "client_errors", by_status[4]);
    json_add_u64(out, "server_errors", by_status[5]);
    json_add_u64(out, "in_bytes", stats->in_bytes);
    json_add_u64(out, "out_bytes", stats->out_bytes);
}

/* label NULL: only the operation's. */
static Slice labels_of(Buf *room, Slice common, const S3OperationStats *operation,
                       const char *label, const char *value) {
    buf_clear(room);
    buf_append(room, common);
    metric_label(room, "operation", slice_of_text(operation->name));
    if (label)
        metric_label(room, label, slice_of_text(value));
    return buf_slice(room);
}

/* A series of 5xx exists before the first failure, so that a rate can see that failure. */
static void write_requests(const S3Stats *stats, Slice common, Buf *room, Buf *out) {
    static const char name[] = "holdwater_s3_requests_total";

    metric_family(out, name, METRIC_COUNTER,
                  "S3 requests that have ended, by operation and class of status");
    for (size_t i = 0; i < stats->operations.len; i++) {
        const S3OperationStats *operation = &stats->operations.at[i];
        for (size_t k = 0; k < S3_STATUS_CLASSES; k++)
            if (operation->by_status[k] > 0 || k == 5)
                metric_u64(out, name,
                           labels_of(room, common, operation, "status", STATUS_LABELS[k]),
                           operation->by_status[k]);
    }
}

static void write_durations(const S3Stats *stats, Slice common, Buf *room, Buf *out) {
    metric_family(out, "holdwater_s3_request_seconds", METRIC_HISTOGRAM,
                  "How long S3 requests took, with their bodies");
    for (size_t i = 0; i < stats->operations.len; i++) {
        const S3OperationStats *operation = &stats->operations.at[i];
        uint64_t count = 0;
        for (size_t k = 0; k < S3_DURATION_BUCKETS; k++) {
            count += operation->by_duration[k];
            metric_u64(out, "holdwater_s3_request_seconds_bucket",
                       labels_of(room, common, operation, "le", DURATIONS[k].label), count);
        }
        const Slice labels = labels_of(room, common, operation, NULL, NULL);
        metric_double(out, "holdwater_s3_request_seconds_sum", labels,
                      (double)operation->duration_ns / NS_PER_S);
        metric_u64(out, "holdwater_s3_request_seconds_count", labels, count);
    }
}

static void write_admission(Slice common, Buf *room, Buf *out) {
    static const char name[] = "holdwater_s3_refused_total";

    metric_one(out, "holdwater_s3_reserved_bytes", METRIC_GAUGE,
               "Memory that admitted S3 requests have reserved", common,
               object_memory_taken(POOL_REQUESTS));
    metric_one(out, "holdwater_s3_reservable_bytes", METRIC_GAUGE,
               "Memory that S3 requests may reserve in all", common,
               object_memory_size(POOL_REQUESTS));
    metric_family(out, name, METRIC_COUNTER,
                  "S3 requests and connections that were refused or closed to bound memory");
    for (ObjectOverload kind = 0; kind < OBJECT_OVERLOADS; kind++) {
        buf_clear(room);
        buf_append(room, common);
        metric_label(room, "kind", slice_of_text(object_overload_name(kind)));
        metric_u64(out, name, buf_slice(room), object_overload_count(kind));
    }
}

void s3_stats_write_metrics(const S3Stats *stats, Slice labels, Buf *out) {
    Buf room = {0};

    metric_one(out, "holdwater_s3_connections", METRIC_GAUGE, "Open connections of the S3 port",
               labels, stats->connections);
    metric_one(out, "holdwater_s3_received_bytes_total", METRIC_COUNTER,
               "Bytes of S3 requests, with their heads", labels, stats->in_bytes);
    metric_one(out, "holdwater_s3_sent_bytes_total", METRIC_COUNTER,
               "Bytes of S3 responses, with their heads", labels, stats->out_bytes);
    write_admission(labels, &room, out);
    if (stats->operations.len > 0) {
        write_requests(stats, labels, &room, out);
        write_durations(stats, labels, &room, out);
    }
    buf_done(&room);
}
