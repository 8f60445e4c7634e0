#include "journal/raft/replica.h"

#include <string.h>

#include "base/bytes.h"
#include "base/log.h"
#include "base/mem.h"
#include "journal/raft/replica_hold.h"
#include "journal/raft/replica_private.h"

/* --- life --- */

Replica *replica_new(Journal *journal, JournalGroup *group, const ReplicaNote *state,
                     bool is_noted) {
    Replica *replica = mem_zalloc(sizeof *replica);
    replica->group = group;
    replica->journal = journal;
    replica->id = state->replica;
    replica->notes_commits = group->id == 0;
    replica->is_noted = is_noted;
    replica->noted = replica->durable = (ReplicaFacts){state->term, state->vote, state->commit};
    replica->committed = replica->index_saved = state->index;
    replica->applied_term = state->index_term;
    replica->entries_from = state->index + 1;
    replica->log_last = state->index;
    witness_count_restarting(journal->store->witness, 1);
    if (state->commit == NEVER_REACHED_DIVERGED)
        replica_set_state(replica, STATE_DIVERGED);
    replica->snapshots.blind_voters = witness_blind_voters(journal->store->witness);
    for (size_t i = 0; i < state->member_count; i++) {
        bool is_learner;
        uint64_t member = replica_note_member(state, i, &is_learner);
        vec_push(&replica->members, ((ConsensusMember){member, is_learner}));
    }
    replica_tail_begin(&replica->tail, state->index, state->index_term);
    list_init(&replica->reads);
    /* A late answer to a read of an earlier start must not pass for one of this start. */
    replica->request = rand_u64(&journal->home->rand) >> 1;
    replica_quiescence_init(replica);
    link_init(&replica->due);
    link_init(&replica->writing);
    link_init(&replica->step.link);
    list_push_back(&journal->replicas, &replica->link);
    (void)map64_put(&journal->replicas_by_group, group->id, replica);
    group->replica = replica;
    group->index_last = group->index_applied = state->index;
    if (state->index == 0 && group->ops->snapshot && !group->snapshot_index)
        group->snapshot_index = 1; /* it joins: any snapshot will do */
    if (group->snapshot_index)
        snapshot_receiver_want(replica);
    return replica;
}

static void replica_free(Replica *replica) {
    consensus_close(replica->engine);
    replica_quiescence_done(replica);
    replica_pace_end(replica);
    replica_hold_end(replica);
    for (size_t i = 0; i < replica->entries.len; i++) {
        shared_unref(replica->entries.at[i].owner);
        mem_free(replica->entries.at[i].proposal);
    }
    replica_drop_fetch(&replica->fetch);
    replica_drop_fetch(&replica->send_fetch);
    replica_drop_fetch(&replica->reappend_fetch);
    vec_done(&replica->reappended.places);
    replica_tail_done(&replica->tail);
    vec_done(&replica->places);
    vec_done(&replica->entries);
    vec_done(&replica->syncs);
    vec_done(&replica->contact.heard);
    vec_done(&replica->given);
    vec_done(&replica->sent_snapshots);
    replica_drop_snapshot(replica);
    replica_snapshot_cancel(replica);
    vec_done(&replica->snapshots.digests);
    vec_done(&replica->voids);
    vec_done(&replica->members);
    vec_done(&replica->changes);
    vec_done(&replica->received);
    vec_done(&replica->received_entries);
    vec_done(&replica->old);
    for (size_t i = 0; i < replica->late_notes.len; i++) {
        shared_unref(replica->late_notes.at[i].owner);
        mem_free(replica->late_notes.at[i].proposal);
    }
    vec_done(&replica->late_notes);
    mem_free(replica);
}

void replica_release_id(const Replica *replica) {
    (void)map64_remove(&replica->journal->replicas_by_group, replica->group->id);
    log_forget_eraser(replica->journal->store->log, replica->group->id);
}

void replica_leave(JournalGroup *group) {
    Replica *replica = group->replica;
    Journal *journal = replica->journal;
    replica->accepts_proposals = false;
    if (replica->is_leading)
        replica_wake_followers(replica);
    replica_end_late_notes(replica, ERR_CLOSED);
    replica_refuse_all(replica, ERR_CLOSED);
    task_cancel(&replica->step);
    replica_snapshot_cancel(replica);
    for (Link *link; (link = list_pop_front(&replica->reads)) != NULL;)
        continue;
    if (!group->is_retired)
        replica_release_id(replica);
    list_remove(&replica->due);
    list_remove(&replica->writing);
    list_remove(&replica->link);
    replica_drop_fetch(&replica->fetch);
    replica_drop_fetch(&replica->send_fetch);
    replica_drop_fetch(&replica->reappend_fetch);
    replica_forget_messages(replica, false);
    replica_pace_end(replica);
    replica_hold_end(replica);
    replica_quiescence_done(replica);
    if (replica_is_restarting(replica))
        witness_count_restarting(journal->store->witness, -1);
    replica->is_gone = true;
    group->replica = NULL;
    list_push_back(&journal->replicas_gone, &replica->link);
}

void replicas_free(List *list) {
    for (Link *link; (link = list_pop_front(list)) != NULL;)
        replica_free(CONTAINER_OF(link, Replica, link));
}

void replicas_done(Journal *journal) {
    replicas_free(&journal->replicas);
    replicas_free(&journal->replicas_gone);
    map64_done(&journal->replicas_by_group);
    while (journal->spare_proposals.len)
        mem_free(vec_pop(&journal->spare_proposals));
    vec_done(&journal->spare_proposals);
    replica_outbox_free(journal);
    bulk_done(journal);
    replicas_stop_ticks(journal);
}

void replica_schedule(Replica *replica) {
    if (!link_is_listed(&replica->due))
        list_push_back(&replica->journal->due, &replica->due);
}

/* --- members --- */

static void change_members(MemberList *members, const ConsensusEntry *entry) {
    size_t i = 0;
    while (i < members->len && members->at[i].replica != entry->replica)
        i++;
    if (i == members->len && entry->kind != ENTRY_REMOVE)
        vec_push(members, ((ConsensusMember){entry->replica, false}));
    if (entry->kind != ENTRY_REMOVE)
        members->at[i].is_learner = entry->kind == ENTRY_ADD_LEARNER;
    else if (i < members->len)
        vec_remove_ordered(members, i);
}

void replica_members_at(const Replica *replica, uint64_t index, MemberList *out) {
    vec_clear(out);
    for (size_t i = 0; i < replica->members.len; i++)
        vec_push(out, replica->members.at[i]);
    for (size_t i = 0; i < replica->changes.len && replica->changes.at[i].index <= index; i++)
        change_members(out, &replica->changes.at[i].entry);
}

void replica_last_members(const Replica *replica, MemberList *out) {
    replica_members_at(replica, replica->group->index_applied, out);
    for (size_t i = 0; i < replica->tail.changes.len; i++)
        if (replica->tail.changes.at[i].index > replica->group->index_applied)
            change_members(out, &replica->tail.changes.at[i].entry);
}

ConsensusEntry replica_entry_said(const Record *record) {
    ConsensusEntry entry = {.term = record->term};
    if (record->type == RECORD_FIRST)
        entry.kind = ENTRY_FIRST;
    if (record->type == RECORD_MEMBERS) {
        entry.kind = (EntryKind)record->flags;
        entry.replica = bytes_get_u64(record->payload.ptr);
    }
    return entry;
}

/* --- for others --- */

Status journal_replicate(Journal *journal, JournalGroup *group, const ReplicaSetup *setup) {
    ASSERT_HOME(journal);
    ASSERT(group->replica == NULL && group->in_flight == group->held && setup->replica != 0);
    if (group->is_memory || !consensus_is_built())
        return ERR_UNSUPPORTED;
    uint64_t index_before = group->index_last;
    bool is_founder = setup->members.count != 0;
    ReplicaNote state = {.kind = REPLICA_NOTE_STATE, .replica = setup->replica};
    if (is_founder) {
        ASSERT(setup->index == 0 || setup->index >= index_before);
        state.index = setup->index ? setup->index : index_before;
        if (state.index < CONSENSUS_BOOTSTRAP_INDEX)
            state.index = CONSENSUS_BOOTSTRAP_INDEX;
        state.commit = state.index;
        state.term = state.index_term = setup->term ? setup->term : CONSENSUS_BOOTSTRAP_TERM;
    }
    Replica *replica = replica_new(journal, group, &state, false);
    replica->created_at = setup->is_later ? CREATION_NOT_DURABLE : 0;
    for (size_t i = 0; i < setup->members.count; i++)
        vec_push(&replica->members, setup->members.list[i]);
    if (setup->is_repeat && journal->has_damage)
        replica_begin_damaged(replica, witness_why_damaged(journal->store->witness));
    else if (setup->has_forgotten || group->has_lost_replica ||
             witness_is_catalog_damaged(journal->store->witness))
        replica_begin_damaged(replica,
                              "the store has forgotten something: it may have had this replica");
    else if (!setup->is_repeat)
        replica_set_state(replica, STATE_NORMAL);
    Status status = replica_is_damaged(replica) ? OK : replica_open(replica);
    if (status != OK) {
        replica_leave(group);
        group->index_last = group->index_applied = index_before;
        return status;
    }
    replica_note_creation(replica);
    replica->stand_ticks = setup->stands_first ? REPLICA_STAND_TICKS : 0;
    replica_greet_founders(replica);
    replica_schedule(replica);
    return OK;
}

uint64_t journal_leader(const JournalGroup *group) {
    return group->replica ? group->replica->leader : 0;
}

uint64_t journal_term(const JournalGroup *group) {
    return group->replica ? group->replica->term : 0;
}

uint64_t journal_replica(const JournalGroup *group) {
    return group->replica ? group->replica->id : 0;
}

size_t journal_members(const JournalGroup *group, ConsensusMember *list, size_t max) {
    MemberList members = {0};
    if (group->replica == NULL)
        return 0;
    replica_members_at(group->replica, group->index_applied, &members);
    size_t count = members.len;
    if (count)
        memcpy(list, members.at, (count < max ? count : max) * sizeof *list);
    vec_done(&members);
    return count;
}

size_t journal_progress(const JournalGroup *group, ConsensusProgress *list, size_t max) {
    const Replica *replica = group->replica;
    MemberList members = {0};

    if (replica && replica->engine && replica->is_leading) {
        size_t count = consensus_progress(replica->engine, list, max);
        for (size_t i = 0; i < count && i < max; i++)
            list[i].is_active = (list[i].is_active || replica->quiescence.is_quiescent) &&
                                !replica_is_away(replica, list[i].replica);
        return count;
    }
    if (!replica)
        return 0;
    replica_members_at(replica, group->index_applied, &members);
    size_t count = members.len < max ? members.len : max;
    for (size_t i = 0; i < count; i++)
        list[i] = (ConsensusProgress){.replica = members.at[i].replica,
                                      .is_learner = members.at[i].is_learner,
                                      .is_active = replica->leader != 0};
    vec_done(&members);
    return count;
}

/* NULL: it is not open, or damaged. */
static Replica *ready_replica(const JournalGroup *group) {
    Replica *replica = group->replica;
    if (!replica || !replica->engine || replica_is_damaged(replica) || replica->has_failed ||
        !replica_propose(replica))
        return NULL;
    replica_schedule(replica);
    return replica;
}

void replica_on_dropped(Replica *replica, uint64_t to) {
    if (ready_replica(replica->group))
        (void)replica_called(replica, consensus_unreachable(replica->engine, to));
}

Status journal_change_member(Journal *journal, JournalGroup *group, EntryKind kind, uint64_t id) {
    ASSERT_HOME(journal);
    Replica *replica = ready_replica(group);
    if (replica == NULL)
        return ERR_CLOSED;
    if (group->offline && id != replica->id)
        return ERR_BUSY;
    Status status = consensus_change(replica->engine, kind, id);
    if (replica_called(replica, status))
        replica_pump(replica); /* before anything else is written */
    return status;
}

Status journal_transfer(Journal *journal, JournalGroup *group, uint64_t to) {
    ASSERT_HOME(journal);
    Replica *replica = ready_replica(group);
    if (replica == NULL)
        return ERR_CLOSED;
    Status status = consensus_transfer(replica->engine, to);
    (void)replica_called(replica, status);
    return status;
}

void journal_resign(JournalGroup *group) {
    Replica *replica = ready_replica(group);
    if (replica)
        (void)replica_called(replica, consensus_resign(replica->engine));
}

bool journal_is_transferring(const JournalGroup *group) {
    return group->replica && group->replica->is_leading && !group->replica->accepts_proposals;
}

void journal_confirm(Journal *journal, JournalGroup *group, JournalRead *read) {
    ASSERT_HOME(journal);
    Replica *replica = group->replica;
    if (replica == NULL) {
        read->ready(read);
        return;
    }
    read->index = 0;
    read->request = UINT64_MAX;
    list_push_back(&replica->reads, &read->link);
    replica->has_new_reads = true;
    replica_schedule(replica);
}

void journal_set_wire(Journal *journal, const ReplicaWire *wire) {
    journal->wire = wire;
}

/* False: they are not what the message says. */
static bool read_entries(Replica *replica, const ConsensusMessage *message, Slice records) {
    if (message->count == 0)
        return records.len == 0;
    vec_clear(&replica->received);
    vec_clear(&replica->received_entries);
    replica->received_first = message->index + 1;
    for (size_t i = 0; i < message->count; i++) {
        Record record;
        size_t used;
        if (record_parse(records, &record, &used) != OK || record.term == 0 ||
            record.group != replica->group->id || record.index != message->index + 1 + i ||
            !record_type_is_known((uint8_t)record.type) || !replica_record_is_good(&record))
            return false;
        vec_push(&replica->received, slice_first(records, used));
        vec_push(&replica->received_entries, replica_entry_said(&record));
        records = slice_from_at(records, used);
    }
    return records.len == 0;
}

/* The survivors of a rescue are stopped, and still give the seed the messages that it lacks. */
static bool replica_accepts(const Replica *replica, const ConsensusMessage *message) {
    const GroupOps *ops = replica->group->ops;
    return (!replica_is_stopped(replica) &&
            (!ops->accepts || ops->accepts(replica->group, message->from))) ||
           (int)message->type == MESSAGE_TELL;
}

void replica_receive(Journal *journal, uint32_t group, const ConsensusMessage *message,
                     Slice records) {
    ASSERT_HOME(journal);
    log_skip_wake(&journal->source, false); /* a commit may now lack only this server's sync */
    Replica *replica = map64_get(&journal->replicas_by_group, group);
    if (replica && !replica_hold(replica, message, records))
        replica_take_message(replica, message, records);
}

void replica_take_message(Replica *replica, const ConsensusMessage *message, Slice records) {
    if (message->to != replica->id || !replica_accepts(replica, message) ||
        replica_snapshot_on_message(replica, message, records) || !ready_replica(replica->group))
        return;
    replica_greet_back(replica, message);
    replica_note_contact(replica, message);
    if (!replica_quiescence_on_receive(replica, message) ||
        !replica_tie_on_receive(replica, message) ||
        !replica_restart_on_receive(replica, message) ||
        (message->type == CONSENSUS_APPEND && replica_is_swamped(replica)))
        return;
    if (message->type == CONSENSUS_SNAPSHOT) {
        if (replica_is_contradicted(replica, message))
            replica_diverged(replica, MAJORITY_LACKS_ENTRIES);
        else if ((records.len == 0 || replica_keep_snapshot(replica, records)) &&
                 replica_called(replica, consensus_receive(replica->engine, message)))
            replica_pump(replica); /* while the state is here */
        replica_drop_snapshot(replica);
        return;
    }
    ConsensusMessage whole = *message;
    if (!read_entries(replica, message, records)) {
        replica_log(replica, LOG_WARN, "invalid entries from another server are refused",
                    "server=%.*s index=%llu", SLICE_ARG(replica_peer_name(replica, message->from)),
                    (unsigned long long)message->index + 1);
        return;
    }
    if (replica_lacks_room(replica, message, records.len))
        return;
    if (message->count)
        replica_hold_note(replica, message, records);
    replica_take_notice(replica, &whole);
    whole.entries = replica->received_entries.at;
    if (replica_is_contradicted(replica, &whole))
        replica_diverged(replica, MAJORITY_LACKS_ENTRIES);
    else if (replica_called(replica, consensus_receive(replica->engine, &whole)) && message->count)
        replica_pump(replica); /* while the records are here */
}
