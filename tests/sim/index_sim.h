/* With a cold index (disk_sim.h), as in every odd seed, index blocks leave the cache at any time,
 * and come back by delayed jobs. */
#pragma once

#include "io/worker.h"

/* Between turns. Now and then it evicts the blocks of these workers' streams. dice: any number that
 * changes, so that a seed's other choices stay the same. */
void index_sim_evict(Worker **all, uint64_t dice);
/* Between turns, in place of the IndexWatch: the files that a start has opened get their filters,
 * in the smallest steps. */
void index_sim_fill_filters(Worker **all);
