#include "journal/forecast.h"

#include "base/mem.h"
#include "journal/journal_private.h"

struct Forecasts {
    List all, outdated;
    /* Its `merge` may be too high, until `largest` has fallen enough to look at all groups. */
    Forecast total;
    const Forecaster *largest;                         /* may be NULL */
    AtomicCount state, markers, unsaved, merge, stale; /* what other threads see of the total */
};

Forecasts *forecasts_new(void) {
    Forecasts *forecasts = mem_zalloc(sizeof *forecasts);
    list_init(&forecasts->all);
    list_init(&forecasts->outdated);
    return forecasts;
}

void forecasts_free(Forecasts *forecasts) {
    mem_free(forecasts);
}

static void note_merge(Forecasts *forecasts, const Forecaster *forecaster) {
    if (forecaster->counted.merge <= forecasts->total.merge)
        return;
    forecasts->total.merge = forecaster->counted.merge;
    forecasts->largest = forecaster;
}

static void replace(Forecasts *forecasts, Forecaster *forecaster, Forecast now) {
    const Forecast before = forecaster->counted;
    Forecast *total = &forecasts->total;

    total->state += now.state - before.state;
    total->markers += now.markers - before.markers;
    total->unsaved += now.unsaved - before.unsaved;
    total->stale += now.stale - before.stale;
    forecaster->counted = now;
    note_merge(forecasts, forecaster);
}

void forecaster_init(Forecaster *forecaster, Journal *journal,
                     Forecast (*count)(Forecaster *forecaster)) {
    *forecaster = (Forecaster){.journal = journal, .count = count};
    list_push_back(&journal->forecasts->all, &forecaster->link);
    list_push_back(&journal->forecasts->outdated, &forecaster->outdated);
}

void forecaster_done(Forecaster *forecaster) {
    Forecasts *forecasts = forecaster->journal->forecasts;

    replace(forecasts, forecaster, (Forecast){0});
    if (forecasts->largest == forecaster)
        forecasts->largest = NULL;
    list_remove(&forecaster->link);
    list_remove(&forecaster->outdated);
    forecaster->is_current = false;
}

void forecaster_outdate(Forecaster *forecaster) {
    if (!forecaster->is_current)
        return;
    forecaster->is_current = false;
    list_push_back(&forecaster->journal->forecasts->outdated, &forecaster->outdated);
}

static bool show(AtomicCount *shown, uint64_t bytes, uint64_t grain) {
    const uint64_t before = atomic_count_get(shown);
    if (bytes < before + grain && before < bytes + grain)
        return false;
    atomic_count_set(shown, bytes);
    return true;
}

bool forecasts_update(Forecasts *forecasts, uint64_t grain) {
    Forecast *total = &forecasts->total;

    ASSERT(grain > 0);
    for (Link *link; (link = list_pop_front(&forecasts->outdated));) {
        Forecaster *forecaster = CONTAINER_OF(link, Forecaster, outdated);
        forecaster->is_current = true;
        replace(forecasts, forecaster, forecaster->count(forecaster));
    }
    if ((forecasts->largest ? forecasts->largest->counted.merge : 0) + grain <= total->merge) {
        total->merge = 0;
        LIST_FOR_EACH(link, &forecasts->all) {
            note_merge(forecasts, CONTAINER_OF(link, Forecaster, link));
        }
    }
    bool has_moved = show(&forecasts->state, total->state, grain);
    has_moved |= show(&forecasts->markers, total->markers, grain);
    has_moved |= show(&forecasts->unsaved, total->unsaved, grain);
    has_moved |= show(&forecasts->merge, total->merge, grain);
    has_moved |= show(&forecasts->stale, total->stale, grain);
    return has_moved;
}

Forecast forecast_of_store(const JournalStore *store) {
    Forecast all = {0};

    for (unsigned i = 0; i < store->all[0]->count; i++) {
        const Forecasts *one = store->journals[i].forecasts;
        const uint64_t merge = atomic_count_get(&one->merge);
        all.state += atomic_count_get(&one->state);
        all.markers += atomic_count_get(&one->markers);
        all.unsaved += atomic_count_get(&one->unsaved);
        all.stale += atomic_count_get(&one->stale);
        all.merge = merge > all.merge ? merge : all.merge;
    }
    return all;
}
