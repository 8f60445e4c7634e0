/* RemovalRuns: groups a stream's effects, given from the newest to the oldest, into removals. It
 * keeps the latest and the largest few, in constant memory. No I/O.
 *
 * A removal reaches back as long as that gains more than it loses. Each delete is a gain. A write
 * is a loss if the removal has taken it, as a point before the write lacks it. The removal begins
 * where the sum is highest, once a minute before that has not raised it. */
#pragma once

#include "command/removal/entry_effects.h"
#include "takeover/stream_contents.h"

enum { OTHER_REMOVALS_MAX = 4 };

typedef struct Removal {
    int64_t first_ns, last_ns;
    uint64_t deletes, purges;
    bool is_deletion;  /* it ends with that of the stream */
    NameSample sample; /* of its first deletes */
} Removal;

/* Zeroed, it has seen nothing. */
typedef struct RemovalRuns {
    bool has_latest; /* and its beginning is known */
    Removal latest, others[OTHER_REMOVALS_MAX];
    size_t other_count;

    /* Private */
    bool is_open;
    Removal best, walked; /* of the open one: up to its best beginning, and up to here */
    int64_t gain, best_gain;
    uint64_t purge_filter; /* its hash, if the earliest effect of best is a purge; else 0 */
    uint64_t number;       /* of the open one */
    uint64_t *deleted;     /* hashes of its subjects; one may displace another */
} RemovalRuns;

void removal_runs_add(RemovalRuns *runs, const Effect *effect);
/* No effect is to come that is later than time_ns. INT64_MIN: none at all. */
void removal_runs_reach(RemovalRuns *runs, int64_t time_ns);
/* Earlier effects may well belong to the latest removal. */
bool removal_runs_is_unfinished(const RemovalRuns *runs);
/* Compares what two replicas tell, one of which may have lagged and lack the last deletes. Above 0:
 * the latest removal of a is later or longer. */
int removal_runs_compare(const RemovalRuns *a, const RemovalRuns *b);
/* Leaves the results. */
void removal_runs_done(RemovalRuns *runs);
