/* Forecast: what the coming checkpoints will write, computed from the counts of the groups.
 * SpaceBudget keeps that room free of publishes, so that a full store can act on any removal.
 *
 * A group that has changed is counted again at the end of its worker's turn. */
#pragma once

#include <stdint.h>

#include "base/list.h"

typedef struct Journal Journal;
typedef struct JournalStore JournalStore;

/* All are estimates in bytes. A store has the largest `merge` of its groups, and the sums of the
 * others. */
typedef struct Forecast {
    uint64_t state;   /* in the next checkpoint */
    uint64_t markers; /* that expiry will add to the state */
    uint64_t unsaved; /* in the next index file */
    uint64_t merge;   /* in one file that replaces all index files */
    uint64_t stale;   /* that this merge would free */
} Forecast;

/* A group embeds it. All fields are private. */
typedef struct Forecaster Forecaster;
struct Forecaster {
    Journal *journal;
    Forecast (*count)(Forecaster *forecaster);
    Forecast counted;
    Link link, outdated;
    bool is_current;
};

/* These three run on the journal's home, or in set-up. */
void forecaster_init(Forecaster *forecaster, Journal *journal,
                     Forecast (*count)(Forecaster *forecaster));
void forecaster_done(Forecaster *forecaster);
void forecaster_outdate(Forecaster *forecaster);

/* --- for journal/ --- */

typedef struct Forecasts Forecasts; /* of one worker's groups */

Forecasts *forecasts_new(void);
void forecasts_free(Forecasts *forecasts);
/* Counts the groups that have changed. True: a figure has moved by `grain` or more, and
 * forecast_of_store shows that now. */
bool forecasts_update(Forecasts *forecasts, uint64_t grain);
/* Any thread. O(workers). */
Forecast forecast_of_store(const JournalStore *store);
