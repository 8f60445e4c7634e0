/* Health: whether the cluster can count on this server, so that an operator may take the next one
 * away. The answer follows from what the catalog assigns, not from the streams that are open:
 *
 * 1. The server follows the meta leader (meta_view_trouble).
 * 2. Each replica that is assigned to it exists, has a leader, has caught up and votes.
 * 3. After it has started or lost a replica, the repairs that follow have ended, on whichever
 *    server the new replicas are. Other servers stay healthy meanwhile, so that a load balancer
 *    does not drop them all. */
#pragma once

#include "base/vec.h"
#include "jetstream/call/jetstream_root.h"

/* Further streams are counted and not named. */
enum { HEALTH_STREAMS_MAX = 16 };

typedef struct UnhealthyStream {
    Slice account, stream;
    const char *why; /* static */
} UnhealthyStream;

/* Zero it, set the question, and call health_visit on each worker, beginning with the first. */
typedef struct Health {
    Slice account, stream; /* borrowed; empty: all */
    bool is_meta_only;

    char *meta_trouble; /* owned; NULL: none */
    size_t stream_count;
    UnhealthyStream streams[HEALTH_STREAMS_MAX];

    Arena *names; /* private, like the rest */
    VEC(struct AssignedReplica) assigned;
} Health;

/* Takes time in proportion to the streams of the cluster, unless it is asked for one. */
void health_visit(Health *health, const JetStream *js);
void health_done(Health *health);

static inline bool health_is_good(const Health *health) {
    return !health->meta_trouble && health->stream_count == 0;
}

/* For the reconciler: notices the end of the repairs in rule 3. */
void health_tick(Catalog *catalog);
