/* Health: group_health.h for the groups that the catalog assigns, as this server sees them.
 *
 * Plain /healthz asks whether the cluster can count on this server:
 *
 * 1. The server follows the meta leader.
 * 2. Each replica that is assigned to it exists, has a leader, has caught up and votes.
 * 3. After it has started or lost a replica, every change of replicas that can progress has ended,
 *    on whichever server the new replicas are. Other servers stay healthy meanwhile, so that a load
 *    balancer does not drop them all.
 *
 * As a startup probe, it leaves out the streams that no waiting can help (skips_stuck), so that one
 * of them does not keep clients away from all others.
 *
 * It passes beside an offline server. Whether a server may be taken away: settled_check.h. */
#pragma once

#include "base/vec.h"
#include "stream/call/jetstream_root.h"

/* Further streams are counted and not named. */
enum { HEALTH_STREAMS_MAX = 16 };

typedef enum HealthScope {
    HEALTH_SERVER,  /* the three rules above */
    HEALTH_META,    /* only the first */
    HEALTH_SETTLED, /* no reason is tolerated */
    HEALTH_BUSY,    /* the same, but for a stream's first seconds and a brief lag (own_report.h) */
} HealthScope;

typedef struct UnhealthyStream {
    Slice account, stream;
    const char *why; /* static */
} UnhealthyStream;

/* Zero it, set the question, and call health_visit on each worker, beginning with the first. */
typedef struct Health {
    Slice account, stream; /* borrowed; empty: all */
    HealthScope scope;
    bool skips_stuck; /* offline streams, and those that have lost their majority, do not count */

    size_t stuck_count; /* of the latter, those that have a replica here or would be awaited */
    char *meta_trouble; /* owned; NULL: none */
    size_t stream_count;
    UnhealthyStream streams[HEALTH_STREAMS_MAX];

    Arena *arena; /* private, like the rest */
    VEC(struct LocalStream) local;
    bool is_steady;     /* own_report_is_steady */
    bool has_slow_disk; /* or one that hangs (meta/unfit.h) */
} Health;

/* Takes time in proportion to the streams of the cluster, unless it is asked for one. */
void health_visit(Health *health, const JetStream *js);
void health_done(Health *health);

static inline bool health_is_good(const Health *health) {
    return !health->meta_trouble && health->stream_count == 0;
}

/* For the reconciler: notices the end of the changes in rule 3. */
void health_tick(Catalog *catalog);

/* For probes that pass beside an offline stream: adds this worker's first ones to a warning. */
void health_write_offline(const JetStream *js, Buf *warning);
