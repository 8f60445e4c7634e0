/* Read replicas on /metrics. A stream's leader reports them, as only it knows their lag. */
#pragma once

#include "base/vec.h"
#include "stream/call/jetstream_root.h"

/* Starts zeroed. */
typedef struct ReadReplicaStats {
    uint64_t here, cut_off; /* on this server */
    uint64_t not_current;   /* of the streams that it leads */
    VEC(struct ReadReplicaSeries) series;
} ReadReplicaStats;

/* On the stream's home. */
void read_replica_stats_add(ReadReplicaStats *stats, const Stream *stream);
void read_replica_stats_write(const ReadReplicaStats *stats, Slice labels, Buf *out);
void read_replica_stats_done(ReadReplicaStats *stats);
