/* What a log has done since it was opened, for monitoring. */
#pragma once

#include <stddef.h>
#include <stdint.h>

typedef struct Log Log;

enum { LOG_SYNC_BUCKETS = 12 };

typedef struct LogStats {
    uint64_t commits, records, bytes; /* blocks, and what is in them */
    uint64_t sync_ns; /* in syncs of the log's files, and commits (write and sync), together */
    uint64_t sync_buckets[LOG_SYNC_BUCKETS + 1]; /* syncs by how long they took; the last: longer */
    /* How long the log's thread has had work: for the commits that have ended, and for the one
     * under way. That includes any wait for a new segment. */
    uint64_t busy_ns, pending_ns;
} LogStats;

/* Any thread; the parts need not be of the same moment. */
void log_stats(const Log *log, LogStats *out_stats);
/* A sync of the bucket took no longer than that. */
uint64_t log_sync_limit_ns(size_t bucket);
