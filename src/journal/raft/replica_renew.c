#include "journal/raft/replica_renew.h"

#include "base/bytes.h"
#include "base/log.h"
#include "io/clock.h"
#include "journal/raft/replica_private.h"

ReplicaDamage journal_damage(const JournalGroup *group) {
    const Replica *replica = group->replica;
    if (!journal_is_damaged(group))
        return REPLICA_WHOLE;
    if (replica->state == STATE_DIVERGED)
        return REPLICA_DIVERGED;
    if (replica->snapshots.is_worthless)
        return REPLICA_DATA_DAMAGED;
    return replica->state == STATE_STOPPED ? REPLICA_WHOLE : REPLICA_LOG_DAMAGED;
}

void replica_diverged(Replica *replica, const char *why) {
    replica_set_state(replica, STATE_DIVERGED);
    replica_write_note(replica, &(ReplicaNote){.kind = REPLICA_NOTE_VOTE,
                                               .term = replica->noted.term,
                                               .vote = replica->noted.vote,
                                               .commit = NEVER_REACHED_DIVERGED});
    replica_wake(replica);
    replica_stop_because(replica, why);
}

void journal_mark_diverged(JournalGroup *group, const char *why) {
    if (group->replica->state != STATE_DIVERGED)
        replica_diverged(group->replica, why);
}

bool replica_doubts_leader(const Replica *replica) {
    return replica->snapshots.blind_voters !=
           witness_blind_voters(replica->journal->store->witness);
}

/* Terms never fall along a log: no entry up to the commit has a later term than the commit. A
 * replica need not know that its last entries are committed, least of all after a restart. */
bool replica_is_contradicted(const Replica *replica, const ConsensusMessage *message) {
    if ((message->type != CONSENSUS_APPEND && message->type != CONSENSUS_SNAPSHOT) ||
        message->term < replica->noted.term || !replica->group->ops->snapshot)
        return false;
    uint64_t last = replica_tail_last(&replica->tail);
    uint64_t commit = replica_doubts_leader(replica) ? last : replica->committed;
    if (message->index > commit || commit > last)
        return false;
    uint64_t below = commit - message->index;
    uint64_t count = message->type == CONSENSUS_APPEND ? message->count : 0;
    if (count > below)
        count = below;
    uint64_t term = count ? message->entries[count - 1].term : message->index_term;
    return term > replica_tail_term(&replica->tail, commit);
}

void journal_each_damaged(Journal *journal, void (*visit)(void *cookie, uint32_t group),
                          void *cookie) {
    LIST_FOR_EACH(link, &journal->ticks.awake) {
        const Replica *replica = CONTAINER_OF(link, Replica, quiescence.awake);
        if (replica_is_damaged(replica) && !replica->is_gone)
            visit(cookie, replica->group->id);
    }
}

void journal_stop_replica(JournalGroup *group, const char *why) {
    if (group->replica && !replica_is_stopped(group->replica))
        replica_stop_because(group->replica, why);
}

void replica_stop_because(Replica *replica, const char *why) {
    replica_log(replica, replica_damage_level(replica, LOG_WARN), "replica stopped", "why=\"%s\"",
                why);
    replica_stop(replica);
}

void replica_stop(Replica *replica) {
    if (!replica_is_stopped(replica))
        replica_set_state(replica, replica_is_incomplete(replica) ? STATE_STOPPED_INCOMPLETE
                                                                  : STATE_STOPPED);
    replica_snapshot_cancel(replica);
    replica_look(replica);
}

bool journal_is_stopped(const JournalGroup *group) {
    return group->replica && replica_is_stopped(group->replica);
}

LastEntry journal_last_entry(const JournalGroup *group) {
    if (!group->replica || group->snapshot_index)
        return (LastEntry){0};
    uint64_t index = replica_tail_last(&group->replica->tail);
    return (LastEntry){replica_tail_term(&group->replica->tail, index), index};
}

size_t journal_last_members(const JournalGroup *group, ConsensusMember *list, size_t max) {
    MemberList members = {0};

    replica_last_members(group->replica, &members);
    size_t count = members.len;
    for (size_t i = 0; i < count && i < max; i++)
        list[i] = members.at[i];
    vec_done(&members);
    return count;
}

/* The engine answers "it is so already" only when nothing else stands against a change. */
bool journal_can_change_members(Journal *journal, JournalGroup *group) {
    return group->replica && replica_takes(group->replica) &&
           group->replica->durable.commit >= replica_last_change(group->replica) &&
           journal_change_member(journal, group, ENTRY_ADD_VOTER, group->replica->id) == ERR_EXISTS;
}

uint64_t journal_append_barrier(JournalGroup *group) {
    return replica_append_barrier(group->replica);
}

/* --- a new replica in the same store --- */

Status journal_renew(Journal *journal, JournalGroup *group, uint64_t replica) {
    ASSERT(group->id == 0 && journal_is_stopped(group));
    Link *before = group->link.prev; /* checkpoints save groups in the order of this list */

    journal_remove_group(journal, group);
    list_push_front(before, &group->link);
    return journal_replicate(journal, group, &(ReplicaSetup){.replica = replica, .is_later = true});
}

static bool is_creation(const Record *record, ReplicaNote *out_note) {
    return replica_note_read(record, out_note) && out_note->kind == REPLICA_NOTE_STATE;
}

static void replay_creation(JournalGroup *group, const ReplicaNote *note, LogPosition place) {
    if (group->replica)
        replica_leave(group);
    replica_new(group->home->journal, group, note, true)->created_at = place;
    group->index_loaded = group->index_read = 0;
}

bool replica_skips(JournalGroup *group, const Record *record, LogPosition place) {
    Replica *replica = group->replica;
    ReplicaNote note;

    if (!replica && group->awaited_replica) {
        if (is_creation(record, &note) && note.replica == group->awaited_replica)
            replay_creation(group, &note, place);
        return true;
    }
    if (group->id == 0 && is_creation(record, &note) && note.index == 0 &&
        note.replica > journal_replica(group)) {
        replay_creation(group, &note, place);
        return true;
    }
    if (!replica)
        return false;
    if (replica->created_at == CREATION_NOT_DURABLE && is_creation(record, &note) &&
        note.replica == replica->id) {
        replica->created_at = place;
        replica->is_noted = true;
    }
    return place < replica->created_at;
}

/* --- without a quorum --- */

static void write_vote(Replica *replica, uint64_t term, uint64_t commit) {
    replica->noted = (ReplicaFacts){term, replica->id, commit};
    const ReplicaNote note = {
        .kind = REPLICA_NOTE_VOTE, .term = term, .vote = replica->id, .commit = commit};
    replica_write_note(replica, &note);
}

static void write_change(Replica *replica, EntryKind kind, uint64_t member) {
    char id[8];
    bytes_put_u64(id, member);
    const Record record = {.type = RECORD_MEMBERS,
                           .flags = (uint8_t)kind,
                           .time_ns = clock_wall_ns(),
                           .payload = slice_from(id, sizeof id)};
    const ConsensusEntry entry = {.term = replica->noted.term, .replica = member, .kind = kind};
    replica_write_entry(replica, &entry, &record, NULL);
}

static bool is_kept(ConsensusMembers members, ConsensusMember known) {
    for (size_t i = 0; i < members.count; i++)
        if (members.list[i].replica == known.replica)
            return known.is_learner || !members.list[i].is_learner;
    return false;
}

static void remove_others(Replica *replica, ConsensusMembers kept) {
    MemberList known = {0};

    replica_last_members(replica, &known);
    for (size_t i = 0; i < known.len; i++)
        if (known.at[i].replica != replica->id && !is_kept(kept, known.at[i]))
            write_change(replica, ENTRY_REMOVE, known.at[i].replica);
    vec_done(&known);
}

Status journal_force_members(JournalGroup *group, const ForcedMembers *forced) {
    Replica *replica = group->replica;
    LastEntry last = journal_last_entry(group);

    if (last.index == 0)
        return ERR_NOT_FOUND;
    if (replica->written != replica->returned || replica->has_failed)
        return ERR_BUSY;
    replica_snapshot_cancel(replica);
    consensus_close(replica->engine);
    replica->engine = NULL;
    replica_look(replica);
    replica_forget_messages(replica, false);
    vec_clear(&replica->syncs);
    replica->proposed = 0;
    replica->snapshots.is_worthless = false;
    replica->is_forced = true;
    replica->stand_ticks = REPLICA_STAND_TICKS;
    replica_set_state(replica, STATE_NORMAL);
    if (group->id == 0)
        witness_set_catalog_damaged(replica->journal->store->witness, false);

    uint64_t used = replica->noted.term > last.term ? replica->noted.term : last.term;
    uint64_t term = forced->term > used ? forced->term : used + 1;
    write_vote(replica, term, group->index_applied);
    write_change(replica, ENTRY_ADD_VOTER, replica->id);
    remove_others(replica, forced->kept);
    for (size_t i = 0; i < forced->draft_count; i++)
        replica_write_entry(replica, &(ConsensusEntry){.term = term}, &forced->drafts[i], NULL);
    write_vote(replica, term, replica_tail_last(&replica->tail));
    (void)journal_want_checkpoint(replica->journal); /* so that no start finds old damage again */
    replica_wake(replica);
    replica_schedule(replica);
    return OK;
}
