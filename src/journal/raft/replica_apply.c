/* Applies a replica's committed entries to its group, in order. */
#include <string.h>

#include "base/bytes.h"
#include "journal/raft/replica_private.h"

/* So many applied entries are dropped from the front at once. */
enum { ENTRIES_GONE_MIN = 64 };
/* A group prefetches for so many entries at once. */
enum { PREVIEW_ENTRIES = 32 };
/* With more entries to apply, a replica is catching up, and waits for memory as publishers do. */
enum { CATCHING_UP_ENTRIES = 8192 };
/* More than a leader has in flight. */
enum { UNAPPLIED_MANY = 128 * 1024 };

/* References to the bytes that the entries being applied lie in. Entries come in batches, so they
 * give theirs up together: an atomic operation costs a tenth of a small entry. */
typedef struct Held {
    Shared *bytes;
    uint32_t refs;
} Held;

static void let_go(Held *held) {
    shared_unref_many(held->bytes, held->refs);
    *held = (Held){0};
}

/* As replica_read; held->bytes is the owner. */
static Status read_held(const Replica *replica, uint64_t index, Record *out_record, Held *held) {
    size_t used;
    Shared *owner;
    if (held->bytes && replica_entry_of(replica, index)->owner == held->bytes)
        return record_parse_trusted(replica_entry_bytes(replica, index), out_record, &used);
    let_go(held);
    Status status = replica_read(replica, index, out_record, &owner);
    if (status == OK)
        *held = (Held){owner, 1};
    return status;
}

static void take_ref(Held *held, ReplicaEntry *entry) {
    if (entry->owner == held->bytes)
        held->refs++;
    else
        shared_unref(entry->owner);
    entry->owner = NULL;
}

static void forget_applied(Replica *replica) {
    size_t gone = replica->group->index_applied + 1 - replica->entries_from;
    if (gone < ENTRIES_GONE_MIN || gone * 2 < replica->entries.len)
        return;
    replica->entries.len -= gone;
    memmove(replica->entries.at, replica->entries.at + gone,
            replica->entries.len * sizeof *replica->entries.at);
    replica->entries_from += gone;
}

/* A leader's first entry: all earlier ones are applied now. Further ones are barriers. */
static void apply_first(Replica *replica, const Record *record) {
    if (!list_is_empty(&replica->reads)) { /* a leader drops those that come before this entry */
        replica->has_new_reads = true;
        replica_schedule(replica);
    }
    if (!replica->is_leading || replica->has_announced_lead || record->term != replica->term)
        return;
    replica->has_announced_lead = true;
    if (replica->group->ops->lead)
        replica->group->ops->lead(replica->group, true);
}

static void apply_members(Replica *replica, const Record *record) {
    const ConsensusEntry entry = replica_entry_said(record);
    vec_push(&replica->changes, ((ConsensusChange){record->index, entry}));
}

static void on_unreadable(Replica *replica) {
    if (replica->group->is_retired)
        replica->unreadable = replica->group->index_applied + 1;
    replica_damage(replica, "an entry cannot be read");
}

static void on_apply_fetched(Replica *replica, Status status) {
    if (status == ERR_CORRUPT || (status == ERR_IO && replica->group->is_retired))
        on_unreadable(replica);
    else if (status == OK)
        replica_schedule(replica); /* else with the next tick */
}

static void dispatch(Replica *replica, const Record *record, LogPosition place, Shared *owner,
                     const Proposal *proposal) {
    if (record->type == RECORD_FIRST)
        apply_first(replica, record);
    else if (record->type == RECORD_MEMBERS)
        apply_members(replica, record);
    else
        replica->group->ops->apply(replica->group, record, place, owner,
                                   proposal ? &proposal->context : NULL);
}

static void on_step(Task *task) {
    replica_schedule(CONTAINER_OF(task, Replica, step));
}

/* The group has applied only a part of the entry: it gets the same one again in the next turn. */
static void step_back(Replica *replica, uint64_t index, Proposal *proposal) {
    JournalGroup *group = replica->group;
    replica->journal->again = NULL;
    replica->is_in_steps = true;
    group->index_applied = index - 1;
    group->in_flight += proposal != NULL;
    replica_entry_of(replica, index)->proposal = proposal;
    task_init(&replica->step, on_step);
    worker_run_next_turn(group->home, &replica->step);
}

/* False: the entry is not in memory. */
static bool peek(const Replica *replica, uint64_t index, Record *out_record) {
    const ReplicaEntry *entry = replica_entry_of(replica, index);
    return entry->owner && !entry->is_lost &&
           record_parse_trusted(replica_entry_bytes(replica, index), out_record, &(size_t){0}) ==
               OK;
}

/* Also for entries that are not committed yet, and for those that only the log's cache has: else a
 * replica that is far behind would wait for one read at a time, and never catch up. */
static void fetch_behind(const Replica *replica, uint64_t index) {
    Record record;
    Shared *owner;
    for (unsigned n = 1;
         n <= JOURNAL_FETCH_ENTRIES && index + n <= replica_tail_last(&replica->tail); n++) {
        if (peek(replica, index + n, &record)) {
            replica->group->ops->fetch(replica->group, &record);
        } else if (!replica_entry_of(replica, index + n)->owner &&
                   replica_read(replica, index + n, &record, &owner) == OK) {
            replica->group->ops->fetch(replica->group, &record);
            shared_unref(owner);
        }
    }
}

/* False: the entry must be read from disk first, or is damaged, or is applied in steps. */
static bool apply_next(Replica *replica, Held *held) {
    JournalGroup *group = replica->group;
    uint64_t index = group->index_applied + 1;
    Record record;
    ASSERT(index > replica->index_saved);
    ASSERT(index <= replica->committed);
    ASSERT(index <= replica_tail_last(&replica->tail));
    if (replica_entry_of(replica, index)->is_lost) {
        replica_apply_lost(replica);
        return true;
    }
    Status status = read_held(replica, index, &record, held);
    if (status == ERR_AGAIN)
        replica_fetch(replica, index, &replica->fetch, on_apply_fetched);
    else if (status != OK)
        on_unreadable(replica);
    if (status != OK)
        return false;
    if (!journal_group_is_ready(group, &record)) {
        fetch_behind(replica, index);
        return false;
    }
    uint32_t checksum = bytes_get_u32(record_raw(&record).ptr + sizeof(uint32_t));
    ReplicaEntry *entry = replica_entry_of(replica, index);
    Proposal *proposal = entry->proposal;
    entry->proposal = NULL;
    group->in_flight -= proposal != NULL;
    group->index_applied = index;
    replica->journal->again = NULL;
    dispatch(replica, &record, replica_place_of(replica, index)->place, held->bytes, proposal);
    bool is_again = !replica->is_gone && replica->journal->again == group;
    if (is_again)
        step_back(replica, index, proposal);
    else
        replica_proposal_free(replica->journal, proposal);
    if (is_again || replica->is_gone)
        return false;
    replica->is_in_steps = false;
    replica->applied_term = record.term;
    entry_chain_add(&replica->snapshots.chain, index, checksum);
    take_ref(held, &replica->entries.at[index - replica->entries_from]);
    forget_applied(replica);
    if (replica->late_notes.len)
        replica_end_late_notes(replica, OK);
    if (index == replica->snapshots.check.index && !replica->is_gone)
        replica_check_sequence(replica);
    if ((index % DIGEST_ENTRIES == 0 || index == replica->snapshots.digest_index) &&
        !replica->is_gone)
        replica_send_digest(replica);
    return true;
}

bool replica_has_much_to_apply(const Replica *replica) {
    return replica->committed > replica->group->index_applied + UNAPPLIED_MANY;
}

bool replica_is_in_steps(const Replica *replica) {
    return replica->is_in_steps;
}

/* An entry that is applied in part is always finished. */
static bool may_apply(const Replica *replica) {
    if (replica->group->is_retired)
        return !replica->group->snapshot_index && !replica->unreadable;
    return replica->is_in_steps ||
           (!replica_is_damaged(replica) &&
            (!replica->snapshots.receiver || !replica_is_receiving_snapshot(replica)));
}

/* Lets the group prefetch what the entries up to `to` will need, if they are in memory. When a
 * subject comes twice in a row the stream has few, and these are in the processor's cache. */
static void preview(const Replica *replica, uint64_t to) {
    const JournalGroup *group = replica->group;
    uint64_t index = group->index_applied + 1;
    Slice before = {0};
    for (uint64_t last = index + PREVIEW_ENTRIES; index <= to && index < last; index++) {
        Record record;
        if (!peek(replica, index, &record) || (before.len && slice_equal(record.subject, before)))
            return;
        group->ops->soon(group, &record, 0);
        before = record.subject;
    }
}

uint64_t replica_apply(Replica *replica, uint64_t max) {
    Journal *journal = replica->journal;
    const JournalGroup *group = replica->group;
    uint64_t count = 0, to = replica->committed;
    Held held = {0};
    if (replica->notes_commits && to > replica->durable.commit)
        to = replica->durable.commit;
    if (to > group->index_applied + CATCHING_UP_ENTRIES && !replica->is_in_steps &&
        !group->is_retired && store_memory_window(journal->store->memory) == 0)
        return 0; /* the next tick tries again */
    journal->work = 0;
    while (count + journal->work < max && !replica->is_gone && may_apply(replica) &&
           !replica->fetch && !group->awaits_disk && !task_is_listed(&replica->step) &&
           group->index_applied < to) {
        if (count % PREVIEW_ENTRIES == 0 && group->ops->soon && group->index_applied + 1 < to)
            preview(replica, to);
        if (!apply_next(replica, &held))
            break;
        count++;
        if (!replica->is_gone && group->index_applied == group->damaged_upto)
            (void)journal_want_checkpoint(journal); /* or each start finds the damage again */
    }
    let_go(&held);
    count += journal->work;
    if (count >= max && !replica->is_gone)
        replica_schedule(replica);
    return count;
}
