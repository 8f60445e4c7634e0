#include "redis/collection/sweep.h"

#include "base/hash.h"
#include "redis/collection/pages.h"
#include "redis/database_private.h"
#include "stream/message/stream_index.h"

/* One round does no more, as the bucket's writes wait for it. */
enum { SUSPECTS_MAX = 100, NUMBERS_MAX = 2000 };

void sweep_forget(Sweep *sweep) {
    map64_done(&sweep->trees);
    vec_done(&sweep->suspects);
    *sweep = (Sweep){0};
}

/* If the index is not in memory, the round finds out whether the bucket has trees. */
void sweep_watch(Stream *stream) {
    const Slice ids = LIT(TREE_IDS_SUBJECT);

    if (!stream->is_started || !stream_is_bucket(stream) || !database_is_possible(stream) ||
        (stream_index_has_subject(stream, ids, 0) && !stream_last_of(stream, ids)))
        return;
    Database *database = database_of(stream);
    database->sweep.next_id = 1;
    round_ask_later(&database->round);
}

void sweep_suspect(Database *database, uint64_t id) {
    vec_push(&database->sweep.suspects, id);
    round_ask_later(&database->round);
}

void sweep_on_changed(Database *database, Slice subject) {
    Map64 *trees = &database->sweep.trees;
    const uint64_t id = trees->len ? (uintptr_t)map64_remove(trees, hash_slice(subject)) : 0;

    if (id)
        sweep_suspect(database, id);
}

void sweep_on_removed(Database *database, const MsgSlot *slot) {
    if (database->sweep.trees.len && slot->size & MSG_HAS_HEADERS)
        sweep_on_changed(database, stream_slot_subject(database->state.stream, slot));
}

/* A key that has expired counts until its message goes, as a touch may still renew it. */
static bool key_has_tree(Unit *unit, Slice subject, uint64_t id, const TreeRecord *record) {
    const Value value = unit_read(unit, subject).message.value;
    TreeHead head;

    return value.tree == id && tree_head_parse(value.bytes, &head) && head.seed == record->seed;
}

static void note_key(Database *database, Slice subject, uint64_t id) {
    const uint64_t other =
        (uintptr_t)map64_put(&database->sweep.trees, hash_slice(subject), (void *)(uintptr_t)id);

    if (other && other != id)
        sweep_suspect(database, other);
}

/* False means that the round has tried enough numbers, and pages may be left. */
static bool examine(Database *database, uint64_t id, size_t *numbers) {
    Sweep *sweep = &database->sweep;
    Unit *unit = &database->round.unit;
    TreeRecord record;

    if (!tree_record_read(unit, id, &record))
        return true;
    const Slice subject = unit_subject_of(unit, record.key);
    if (key_has_tree(unit, subject, id, &record)) {
        note_key(database, subject, id);
        return true;
    }
    for (; sweep->next_page < record.pages_end && !unit_has_failed(unit); sweep->next_page++) {
        if (++*numbers > NUMBERS_MAX)
            return false;
        (void)tree_page_remove(unit, id, sweep->next_page);
    }
    tree_record_remove(unit, id);
    return true;
}

static void find_trees(Database *database) {
    Sweep *sweep = &database->sweep;
    Unit *unit = &database->round.unit;

    round_begin_own_unit(&database->round);
    const uint64_t end = tree_ids_end(unit);
    for (size_t tried = 0;
         tried < SUSPECTS_MAX && sweep->next_id && sweep->next_id < end && !unit_has_failed(unit);
         tried++) {
        const uint64_t id = sweep->next_id++;
        if (tree_has_record(unit, id))
            sweep_suspect(database, id);
    }
    if (sweep->next_id >= end)
        sweep->next_id = 0;
    (void)unit_end(unit);
}

/* A tree whose key or record cannot be read stays until the next leader looks at it. */
void sweep_run(Database *database) {
    Sweep *sweep = &database->sweep;
    Round *round = &database->round;
    size_t numbers = 0;

    if (sweep->next_id && sweep->first == sweep->suspects.len)
        find_trees(database);
    for (size_t seen = 0;
         seen < SUSPECTS_MAX && !round->is_stopped && sweep->first < sweep->suspects.len; seen++) {
        const uint64_t next_page = sweep->next_page;
        round_begin_own_unit(round);
        const bool is_done = examine(database, sweep->suspects.at[sweep->first], &numbers);
        const bool is_readable = !unit_has_failed(&round->unit);
        (void)unit_end(&round->unit);
        if (round->is_stopped)
            return;
        if (is_readable && unit_has_failed(&round->unit)) { /* The server takes no writes now. */
            sweep->next_page = next_page;
            return;
        }
        if (is_readable && !is_done)
            break;
        sweep->first++;
        sweep->next_page = 0;
    }
    if (!round->is_stopped && sweep_has_work(sweep))
        round_ask(round);
}

void sweep_end_round(Sweep *sweep, bool is_applied) {
    if (!is_applied) {
        sweep->first = sweep->done;
        sweep->next_page = sweep->done_pages;
        return;
    }
    if (sweep->first > sweep->suspects.len / 2) {
        sweep->suspects.len -= sweep->first;
        memmove(sweep->suspects.at, sweep->suspects.at + sweep->first,
                sweep->suspects.len * sizeof(uint64_t));
        sweep->first = 0;
    }
    sweep->done = sweep->first;
    sweep->done_pages = sweep->next_page;
}
