#include "store/log/log_stats.h"

#include "base/arith.h"
#include "io/clock.h"
#include "store/log/log_private.h"

static const uint64_t limits_us[LOG_SYNC_BUCKETS] = {
    50, 100, 250, 500, 1000, 2500, 5000, 10000, 25000, 100000, 500000, 2500000,
};

uint64_t log_sync_limit_ns(size_t bucket) {
    return limits_us[bucket] * 1000;
}

void log_count_commit(Log *log, const BlockHead *head, uint64_t bytes) {
    (void)atomic_count_add(&log->counts.commits, 1);
    (void)atomic_count_add(&log->counts.records, head->record_count);
    (void)atomic_count_add(&log->counts.bytes, bytes);
}

static uint64_t busy_for_ns(const Log *log, uint64_t now_ns) {
    return minus_or_zero(now_ns, atomic_count_get(&log->counts.busy_since_ns));
}

void log_count_submit(Log *log) {
    if (log_submitted_bytes(log) == 0)
        atomic_count_set(&log->counts.busy_since_ns, clock_mono_ns());
}

void log_count_return(Log *log, uint64_t bytes) {
    const uint64_t now_ns = clock_mono_ns(), took_ns = busy_for_ns(log, now_ns);
    if (log->is_threaded)
        disk_share_watch_cpu(log->share, now_ns);
    disk_share_observe(log->share, now_ns, bytes, took_ns);
    (void)atomic_count_add(&log->counts.busy_ns, took_ns);
    atomic_count_set(&log->counts.busy_since_ns, now_ns);
}

static void count_sync(Log *log, uint64_t began_ns) {
    uint64_t took_ns = clock_mono_ns() - began_ns;
    size_t bucket = 0;
    while (bucket < LOG_SYNC_BUCKETS && took_ns > log_sync_limit_ns(bucket))
        bucket++;
    (void)atomic_count_add(&log->counts.sync_ns, took_ns);
    (void)atomic_count_add(&log->counts.sync_buckets[bucket], 1);
}

Status log_sync_file(Log *log, DiskFile *file) {
    uint64_t began_ns = clock_mono_ns();
    Status status = disk_sync(file);
    count_sync(log, began_ns);
    return status;
}

Status log_write_durably(Log *log, const struct iovec *part) {
    uint64_t began_ns = clock_mono_ns();
    Status status = disk_write_durably(log->file, part, 1, log->offset);
    count_sync(log, began_ns);
    return status;
}

void log_stats(const Log *log, LogStats *out_stats) {
    const LogCounts *counts = &log->counts;
    *out_stats =
        (LogStats){.commits = atomic_count_get(&counts->commits),
                   .records = atomic_count_get(&counts->records),
                   .bytes = atomic_count_get(&counts->bytes),
                   .sync_ns = atomic_count_get(&counts->sync_ns),
                   .busy_ns = atomic_count_get(&counts->busy_ns),
                   .pending_ns = log_submitted_bytes(log) ? busy_for_ns(log, clock_mono_ns()) : 0};
    for (size_t i = 0; i <= LOG_SYNC_BUCKETS; i++)
        out_stats->sync_buckets[i] = atomic_count_get(&counts->sync_buckets[i]);
}
