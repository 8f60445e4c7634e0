/* Recovers replicas at a start. Entries above the state are only listed: the engine says later
 * which are committed. Group 0 notes what it applies, so that a start knows all groups: its entries
 * are applied where such a note is read. */
#include <string.h>

#include "journal/raft/replica_private.h"
#include "journal/raft/replica_renew.h"
#include "journal/retire.h"

static void remember(ReplicaFacts *facts, const ReplicaNote *note) {
    if (note->term > facts->term)
        facts->vote = note->vote;
    else if (note->term == facts->term && note->vote)
        facts->vote = note->vote;
    if (note->term > facts->term)
        facts->term = note->term;
    if (note->commit > facts->commit)
        facts->commit = note->commit;
}

static void replay_vote(Replica *replica, const ReplicaNote *note) {
    if (note->kind == REPLICA_NOTE_VOTE && note->term == replica->durable.term)
        replica->shown.noted_last = replica_tail_last(&replica->tail);
    if (replica->state == STATE_DIVERGED && note->term > replica->durable.term)
        replica_set_state(replica, STATE_RECOVERING); /* a rescue has continued from it */
    if (note->term >= replica->durable.term && note->commit == NEVER_REACHED_DIVERGED)
        replica_set_state(replica, STATE_DIVERGED);
    else if (note->commit != NEVER_REACHED_DIVERGED)
        remember(&replica->durable, note);
    replica->noted = replica->durable;
    if (!replica->notes_commits || replica->tail.contradicted || note->kind != REPLICA_NOTE_VOTE)
        return;
    uint64_t last = replica_tail_last(&replica->tail);
    replica->committed = note->commit < last ? note->commit : last;
    (void)replica_apply(replica, UINT64_MAX);
}

static uint64_t old_end(const Replica *replica) {
    return replica->old_from + replica->old.len;
}

static void replay_old(Replica *replica, const Record *record, LogPosition place) {
    if (record->index > old_end(replica))
        vec_clear(&replica->old);
    if (replica->old.len == 0)
        replica->old_from = record->index;
    if (record->index == old_end(replica))
        vec_push(&replica->old, ((OldEntry){record->term, {place, record_bytes(record)}}));
}

static void replay_void(Replica *replica, uint64_t index) {
    if (index < replica->old_from)
        vec_clear(&replica->old);
    else if (index < old_end(replica))
        replica->old.len = index - replica->old_from;
    if (index <= replica->group->index_applied)
        index = replica->group->index_applied + 1;
    if (index <= replica_tail_last(&replica->tail))
        replica_drop_entries(replica, index);
    replica_tail_cut(&replica->tail, index);
    if (replica->log_last >= index)
        replica->log_last = index - 1;
}

static void replay_snapshot(Replica *replica, const ReplicaNote *note) {
    MemberList members = {0};
    for (size_t i = 0; i < note->member_count; i++) {
        bool is_learner;
        uint64_t member = replica_note_member(note, i, &is_learner);
        vec_push(&members, ((ConsensusMember){member, is_learner}));
    }
    const ConsensusState state = {note->index, note->index_term, {members.at, members.len}};
    if (replica_take_state(replica, &state, buf_slice(&replica->snapshot)) == OK)
        replica_tail_begin(&replica->tail, state.index, state.term);
    else
        replica_forgot(replica, "another server sent an invalid state");
    remember(&replica->durable, note);
    replica->noted = replica->durable;
    vec_done(&members);
}

/* The checkpoint has that state, or a later one: no entry before the note counts. */
static void replay_covered_state(Replica *replica, const ReplicaNote *note) {
    replay_void(replica, 1);
    vec_clear(&replica->old);
    replica->old_from = note->index;
    if (note->index) /* so that the entry after it can be sent */
        vec_push(&replica->old, ((OldEntry){.term = (uint32_t)note->index_term}));
}

static void replay_note(Journal *journal, JournalGroup *group, const Record *record) {
    ReplicaNote note;
    Replica *replica = group->replica;
    if (!replica_note_read(record, &note))
        return;
    if (note.kind == REPLICA_NOTE_STATE && replica == NULL)
        (void)replica_new(journal, group, &note, true);
    else if (replica && note.kind == REPLICA_NOTE_VOID)
        replay_void(replica, note.index);
    else if (replica && note.kind == REPLICA_NOTE_STATE && replica->snapshot.ptr &&
             note.index > group->index_applied)
        replay_snapshot(replica, &note);
    else if (replica && note.replica == replica->id && note.index <= group->index_loaded)
        replay_covered_state(replica, &note);
    else if (replica && (note.kind == REPLICA_NOTE_VOTE || note.replica == replica->id))
        replay_vote(replica, &note);
    if (replica && note.kind == REPLICA_NOTE_STATE)
        replica_drop_snapshot(replica); /* taken, or older than the checkpoint */
}

static void replay_entry(Replica *replica, const Record *record, LogPosition place) {
    uint64_t last = replica_tail_last(&replica->tail);
    const ConsensusEntry entry = replica_entry_said(record);
    replica_tail_read(&replica->tail, record->index, &entry, place);
    if (record->index > replica->log_last)
        replica->log_last = record->index;
    if (replica_tail_last(&replica->tail) == last)
        return;
    replica->shown.noted_last = 0;
    size_t bytes = record_bytes(record);
    ReplicaEntry listed = {0};
    if (record->type == RECORD_PUBLISH || record_type_is_batch(record->type))
        replica->recovered_ns = record->time_ns;
    if (replica->notes_commits) {
        listed.owner = shared_new(bytes);
        memcpy(shared_bytes(listed.owner), record_raw(record).ptr, bytes);
    }
    vec_push(&replica->places, ((EntryPlace){place, bytes}));
    vec_push(&replica->entries, listed);
    replica->group->index_last = record->index;
}

bool replica_replay(Journal *journal, JournalGroup *group, const Record *record, LogPosition place,
                    bool is_covered) {
    if (record->type == RECORD_REPLICA) {
        replay_note(journal, group, record);
        return true;
    }
    if (record->type == RECORD_SNAPSHOT && group->replica) {
        (void)replica_keep_snapshot(group->replica, record_raw(record));
        return true;
    }
    if (record->term == 0 || group->replica == NULL)
        return false;
    if (record->index <= group->index_loaded) {
        replay_old(group->replica, record, place);
        return false;
    }
    if (is_covered) /* void, or appended again since */
        return true;
    group->index_read = record->index;
    replay_entry(group->replica, record, place);
    return true;
}

/* The tail begins with what the log still has, not with the state. */
static void list_old(Replica *replica) {
    ReplicaTail before = replica->tail, tail = {0};
    uint64_t last = replica_tail_last(&before);
    size_t count = replica->old.len;
    const OldEntry *old = replica->old.at;
    if (count < 2 || old_end(replica) != before.before + 1 ||
        old[count - 1].term != before.before_term)
        return;
    replica_tail_begin(&tail, replica->old_from, old[0].term);
    vec_reserve(&replica->places, count - 1);
    memmove(replica->places.at + count - 1, replica->places.at,
            replica->places.len * sizeof *replica->places.at);
    replica->places.len += count - 1;
    for (size_t i = 1; i < count; i++) {
        replica->places.at[i - 1] = old[i].place;
        replica_tail_read(&tail, replica->old_from + i, &(ConsensusEntry){.term = old[i].term},
                          old[i].place.place);
    }
    for (uint64_t index = before.before + 1; index <= last; index++)
        replica_tail_read(&tail, index,
                          &(ConsensusEntry){.term = replica_tail_term(&before, index)},
                          replica->places.at[index - tail.before - 1].place);
    for (size_t i = 0; i < before.changes.len; i++)
        vec_push(&tail.changes, before.changes.at[i]);
    replica_tail_done(&before);
    replica->tail = tail;
}

void replica_begin_damaged(Replica *replica, const char *why) {
    const JournalGroup *group = replica->group;
    replica->snapshots.is_worthless |=
        group->ops->snapshot && (group->has_guessed || group->has_lost_replica);
    replica_forgot(replica, why);
}

/* The catalog's entries are always synced, and an only replica has no peer that could have more. */
static bool may_lack_unsynced_entries(const Replica *replica) {
    return witness_has_lost_power(replica->journal->store->witness) && replica->group->id != 0 &&
           !journal_is_only_replica(replica->group);
}

void replicas_check(Journal *journal, bool has_damage) {
    journal->has_damage = has_damage;
    LIST_FOR_EACH(link, &journal->replicas) {
        Replica *replica = CONTAINER_OF(link, Replica, link);
        replica->snapshots.is_worthless |= replica->durable.commit == NEVER_REACHED_WORTHLESS;
        replica_settle_lost(replica);
        if (replica->state == STATE_DIVERGED)
            replica_stop_because(replica, MAJORITY_LACKS_ENTRIES);
        if (has_damage)
            replica_begin_damaged(replica, witness_why_damaged(journal->store->witness));
        else if (!replica_tail_is_whole(&replica->tail, replica->durable.commit))
            replica_forgot(replica, "entries are lost");
        else if (may_lack_unsynced_entries(replica))
            replica_forgot(replica, "the machine went down while writes were not synced");
        if (replica->group->is_index_file_lost && replica->members.len != 1) {
            replica->snapshots.is_worthless = true;
            replica_forgot(replica, "its index file is lost");
        }
        replica->recovered = replica_tail_last(&replica->tail);
        replica_shown_recover(replica);
        list_old(replica);
        vec_done(&replica->old);
    }
}

/* --- checkpoints --- */

static uint64_t saved_commit(const Replica *replica, uint64_t index) {
    if (replica->state == STATE_DIVERGED)
        return NEVER_REACHED_DIVERGED;
    if (!replica_is_incomplete(replica))
        return index;
    return replica->snapshots.is_worthless ? NEVER_REACHED_WORTHLESS : NEVER_REACHED;
}

void replica_save(Replica *replica, uint64_t index, Buf *out) {
    MemberList members = {0};
    ASSERT(index <= replica->group->index_applied);
    ASSERT(index >= replica->tail.before);
    replica_members_at(replica, index, &members);
    vec_done(&replica->members);
    replica->members = members;
    while (replica->changes.len && replica->changes.at[0].index <= index)
        vec_remove_ordered(&replica->changes, 0);
    replica->index_saved = index;

    const ReplicaNote note = {.kind = REPLICA_NOTE_STATE,
                              .replica = replica->id,
                              .term = replica->noted.term,
                              .vote = replica->noted.vote,
                              .commit = saved_commit(replica, index),
                              .index = index,
                              .index_term = replica_tail_term(&replica->tail, index)};
    Buf payload = {0};
    replica_note_write(&note, &payload);
    for (size_t i = 0; i < members.len; i++)
        replica_note_add_member(&payload, members.at[i].replica, members.at[i].is_learner);
    const Record record = {.type = RECORD_REPLICA,
                           .flags = REPLICA_NOTE_STATE,
                           .group = replica->group->id,
                           .time_ns = (int64_t)replica->created_at,
                           .payload = buf_slice(&payload)};
    record_append(out, &record);
    buf_done(&payload);
}

LogPosition replica_floor(Replica *replica, uint64_t index) {
    replica_tell_places(replica);
    return replica_tail_floor(&replica->tail, index);
}

Status replicas_load(JournalStore *store, const JournalRecovery *recovery, Slice notes) {
    while (notes.len) {
        Record record;
        ReplicaNote note;
        size_t used;
        if (record_parse(notes, &record, &used) != OK)
            return ERR_CORRUPT;
        notes = slice_from_at(notes, used);
        if (record.flags == REPLICA_PEER_BLOCKS) {
            if (witness_load(store->witness, &record) != OK)
                return ERR_CORRUPT;
            continue;
        }
        if (!replica_note_read(&record, &note))
            return ERR_VERSION;
        JournalGroup *group = recovery->find(recovery->cookie, record.group);
        if (group == NULL)
            continue;
        if (group->replica || note.index != group->index_loaded)
            return ERR_CORRUPT;
        LogPosition created_at = (LogPosition)record.time_ns;
        replica_new(group->home->journal, group, &note, created_at != CREATION_NOT_DURABLE)
            ->created_at = created_at;
    }
    return OK;
}
