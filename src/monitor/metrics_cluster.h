/* The stats of replication on /metrics: holdwater_cluster_*. */
#pragma once

#include "catalog/health/diagnosis.h"
#include "catalog/meta/meta_view.h"
#include "monitor/metrics_read_replicas.h"

/* These describe the replicas of streams on this server. */
typedef struct ReplicationStats {
    MetaView meta;
    Diagnosis *diagnosis; /* NULL outside of clusters */
    uint64_t replicas, leaders, leaderless, not_current, lag_max;
    int64_t clock_skew_ns;
    ReadReplicaStats read_replicas;
} ReplicationStats;

/* On each worker. */
void replication_stats_add(ReplicationStats *stats, const JetStream *js);
void replication_stats_done(ReplicationStats *stats);
/* Nothing outside of clusters. */
void replication_stats_write(const ReplicationStats *stats, Slice labels, Buf *out);
