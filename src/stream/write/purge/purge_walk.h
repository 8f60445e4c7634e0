/* PurgeWalk: removes the messages of a purge in short steps, oldest first on every replica. The
 * stream stores nothing new until the purge is over. */
#pragma once

#include "stream/index/msg_index.h"

/* A filter that leads to more subjects counts as wide: a purge below a sequence does not count
 * them. */
enum { PURGE_COUNTED_SUBJECTS = 4096 };

typedef struct Stream Stream;
typedef struct PurgeWalk PurgeWalk;

/* The messages that filter covers (empty: all), below below_seq (0: all), but for the newest keep
 * of them; of the whole stream either below_seq or keep counts. */
PurgeWalk *purge_walk_new(Stream *stream, Slice filter, uint64_t below_seq, uint64_t keep);
/* NULL-safe. */
void purge_walk_free(PurgeWalk *walk);

/* Does about as much work as STREAM_DROPS_PER_TURN single removals. True when it is over. With
 * may_wait it stops at an index block that is not in memory (stream_index_may_apply). */
bool purge_walk_step(PurgeWalk *walk, bool may_wait);
/* Something else is about to remove seq between two steps: acks need no entry in a memory stream.
 */
void purge_walk_on_removed(PurgeWalk *walk, uint64_t seq, const MsgSlot *slot);

typedef struct PurgeResult {
    uint64_t purged;
    uint64_t first_kept;  /* of the messages that the filter covers; 0 = none */
    bool has_dropped_all; /* it emptied the stream at once, which moved all consumers to the end */
} PurgeResult;
PurgeResult purge_walk_result(const PurgeWalk *walk);

/* Ends the purge entry that is applied in part, if any: the stream's state will not be used again.
 */
void stream_abandon_purge(Stream *stream);
