/* PurgeWalk: removes the messages of a purge, in short steps. The state at its beginning decides
 * which they are: the stream stores nothing new until the purge is over. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

typedef struct Stream Stream;
typedef struct PurgeWalk PurgeWalk;

/* The messages that filter covers (empty: all), below below_seq (0: all), but for the newest keep
 * of them; of the whole stream either below_seq or keep counts. */
PurgeWalk *purge_walk_new(Slice filter, uint64_t below_seq, uint64_t keep);
/* NULL-safe. */
void purge_walk_free(PurgeWalk *walk);

/* Removes up to max messages. True when it is over. */
bool purge_walk_go_on(PurgeWalk *walk, Stream *stream, uint64_t max);
/* So many are gone. */
uint64_t purge_walk_purged(const PurgeWalk *walk);
/* It emptied the stream at once, which has moved all consumers to the end. */
bool purge_walk_has_dropped_all(const PurgeWalk *walk);
