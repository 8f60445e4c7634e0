/* Upkeep: while a server is dead or evacuated, or has too many read replicas, the meta leader walks
 * over all streams and starts their moves. Nothing but the assignments records the progress. On the
 * catalog's worker. */
#pragma once

#include "catalog/catalog_private.h"

/* All zero at first. */
typedef struct Upkeep {
    size_t at;        /* in catalog->by_group */
    size_t fruitless; /* streams in a row that had no move */
} Upkeep;

/* With each tick of the reconciler, on every member. O(members) unless there is work. True: the
 * next tick should come soon. */
bool upkeep_tick(Upkeep *upkeep, Catalog *catalog);
