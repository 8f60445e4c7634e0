#include "journal/volume_room.h"

#include "base/arith.h"
#include "journal/journal_private.h"
#include "journal/store_space.h"
#include "store/log/log_space.h"

VolumeRoom journal_volume_room(const Journal *journal) {
    const JournalStore *store = journal->store;
    const SpaceBudget budget = store_space_budget(store->space);
    JournalSpace space;

    journal_store_space(store, &space);
    const uint64_t used = space.live_bytes + space.index_bytes;
    uint64_t size = minus_or_zero(log_capacity(store->log) + space.index_bytes,
                                  budget.checkpoint_free + budget.publish);
    if (store_space_is_full(store->space) && size > used) /* cleaning gains no more */
        size = used;
    log_measure_soon(store->log);
    return (VolumeRoom){size ? size : 1, used};
}
