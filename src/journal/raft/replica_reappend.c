/* A group without a majority holds the log's floor back, and so keeps the segments of all other
 * groups from being recycled. Its replica therefore appends the waiting entries again at the
 * head. */
#include "journal/raft/replica_private.h"

enum {
    /* The log behind the first entry that waits may be so many times as long as that between two
     * checkpoints. */
    HELD_CHECKPOINTS_MAX = 2,
    PIECE_BYTES = 1024 * 1024,
};

/* Whether all waiting entries are durable, so that they can be read and appended again. */
static bool is_durable(const Replica *replica) {
    uint64_t last = replica_tail_last(&replica->tail);
    return last > replica->group->index_applied && replica_place_of(replica, last)->place;
}

static uint64_t bytes_from(const Replica *replica, uint64_t first) {
    uint64_t bytes = 0;
    for (uint64_t index = replica_tail_last(&replica->tail); index >= first; index--)
        bytes += replica_place_of(replica, index)->bytes;
    return bytes;
}

static bool fits(const JournalStore *store, uint64_t bytes) {
    return bytes + store_space_budget(store->space).deletion < log_room(store->log);
}

/* A small volume is full long before the usual limit. There the entries move as soon as they are a
 * small part of the log that they hold, and fit. */
static bool holds_too_much(const Replica *replica, uint64_t held) {
    const JournalStore *store = replica->journal->store;
    if (held > HELD_CHECKPOINTS_MAX * store->checkpoint_bytes)
        return true;
    if (held <= store_space_budget(store->space).tight || held <= log_room(store->log))
        return false;
    const uint64_t bytes = bytes_from(replica, replica->group->index_applied + 1);
    return bytes < held / 2 && fits(store, bytes);
}

void replica_consider_reappend(Replica *replica) {
    const JournalStore *store = replica->journal->store;
    uint64_t applied = replica->group->index_applied;
    bool is_applying = replica->committed > applied && !replica_is_receiving_snapshot(replica);
    if (replica->reappend_next || is_applying || !is_durable(replica))
        return;
    LogPosition floor = replica_floor(replica, applied);
    if (!floor || !holds_too_much(replica, log_bytes_after(store->log, floor)))
        return;
    replica->reappend_next = applied + 1;
    replica->shown.noted_last = 0; /* the floor will pass that note */
    if (replica->voids_pending)    /* else a start looks for what stood between them and the tail */
        replica_write_void(replica);
}

static void on_fetched(Replica *replica, Status status) {
    if (status == ERR_CORRUPT)
        replica_damage(replica, "an entry cannot be read");
}

void replica_continue_reappend(Replica *replica) {
    const JournalStore *store = replica->journal->store;
    size_t bytes = 0;
    if (replica->reappend_next <= replica->group->index_applied)
        replica->reappend_next = 0; /* it did not have to wait any longer */
    /* Others take room while the entries are read. */
    if (replica->reappend_next && log_is_tight(store->log) &&
        !fits(store, bytes_from(replica, replica->reappend_next)))
        replica->reappend_next = 0;
    while (replica->reappend_next && bytes < PIECE_BYTES && !replica->reappend_fetch) {
        Record record;
        Shared *owner;
        uint64_t index = replica->reappend_next;
        Status status = replica_read(replica, index, &record, &owner);
        if (status == ERR_AGAIN)
            replica_fetch(replica, index, &replica->reappend_fetch, on_fetched);
        else if (status != OK)
            replica_damage(replica, "an entry cannot be read");
        if (status != OK)
            return;
        log_note_copy(replica->journal->store->log, replica_place_of(replica, index)->place,
                      LOG_TRACE_ANY);
        replica_write_raw(replica, record_raw(&record));
        shared_unref(owner);
        bytes += record_bytes(&record);
        replica->reappend_next = index < replica_tail_last(&replica->tail) ? index + 1 : 0;
    }
}

void replica_on_reappended(Replica *replica, const Record *record, LogPosition place) {
    uint64_t next = replica->reappended.first + replica->reappended.places.len;
    if (record->index != next)
        vec_clear(&replica->reappended.places);
    if (replica->reappended.places.len == 0)
        replica->reappended.first = record->index;
    vec_push(&replica->reappended.places, place);
    if (!replica_tail_reappended(&replica->tail, record->index, record->term, place))
        return;
    for (size_t i = 0; i < replica->reappended.places.len; i++)
        if (replica->reappended.first + i >= replica_tail_first(&replica->tail))
            replica_place_of(replica, replica->reappended.first + i)->place =
                replica->reappended.places.at[i];
    vec_clear(&replica->reappended.places);
}
