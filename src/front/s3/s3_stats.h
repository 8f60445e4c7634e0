/* S3Stats: the counters of the S3 port, of one worker or added up. Zeroed, it is empty. */
#pragma once

#include "base/buf.h"
#include "base/vec.h"

/* A status divided by 100; 0 counts the requests that got no response. */
enum { S3_STATUS_CLASSES = 6, S3_DURATION_BUCKETS = 9 };

typedef struct S3OperationStats {
    const char *name; /* static, so the tables of operations bound their number */
    uint64_t by_status[S3_STATUS_CLASSES];
    uint64_t by_duration[S3_DURATION_BUCKETS];
    uint64_t duration_ns;
} S3OperationStats;

typedef struct S3Stats {
    uint64_t connections, total_connections;
    uint64_t in_bytes, out_bytes;
    VEC(S3OperationStats) operations; /* those that were seen, sorted by name */
} S3Stats;

void s3_stats_count(S3Stats *stats, const char *operation, unsigned status, uint64_t duration_ns);
void s3_stats_add(S3Stats *sum, const S3Stats *more);
void s3_stats_done(S3Stats *stats);

/* Members of a JSON object, for /varz. */
void s3_stats_write_json(const S3Stats *stats, Buf *out);
void s3_stats_write_metrics(const S3Stats *stats, Slice labels, Buf *out);
