/* Commit notices. Before a leader applies entries, and so before it answers any client, it tells
 * its followers the new commit: in a heartbeat that wants no reply. The wire keeps the notice ahead
 * of those answers, so a follower knows when it lacks a write that its server has seen
 * acknowledged. */
#include "journal/raft/replica_private.h"

/* Further members learn of the commit with the next heartbeat. */
enum { MEMBERS_MAX = 64 };

/* durable: what that member is known to have. */
static void send_notice(const Replica *replica, uint64_t to, uint64_t durable) {
    const ReplicaWire *wire = replica->journal->wire;
    const uint64_t commit = replica->committed;
    const ConsensusMessage notice = {.type = CONSENSUS_HEARTBEAT,
                                     .from = replica->id,
                                     .to = to,
                                     .term = replica->term,
                                     .commit = durable < commit ? durable : commit,
                                     .hint = commit,
                                     .asker = REPLICA_NOTICE};
    if (wire && to != replica->id)
        wire->send(wire->cookie, replica->group->id, &notice, NULL, 0,
                   replica_notice_is_urgent(replica, to));
}

void replica_send_notices(const Replica *replica, uint64_t committed_before) {
    ConsensusProgress members[MEMBERS_MAX];
    const size_t count = consensus_progress(replica->engine, members, MEMBERS_MAX);

    for (size_t i = 0; i < count && i < MEMBERS_MAX; i++)
        send_notice(replica, members[i].replica, members[i].durable);
    /* The engine forgets a member as soon as its removal is committed. */
    for (size_t i = 0; i < replica->tail.changes.len; i++) {
        const ConsensusChange *change = &replica->tail.changes.at[i];
        if (change->entry.kind == ENTRY_REMOVE && change->index > committed_before &&
            change->index <= replica->committed)
            send_notice(replica, change->entry.replica, 0);
    }
}

void replica_take_notice(Replica *replica, ConsensusMessage *message) {
    const ReplicaTail *tail = &replica->tail;
    uint64_t index = message->hint;
    if (message->type == CONSENSUS_APPEND && message->term == replica->notice.term &&
        message->commit < replica->notice.index)
        message->commit = replica->notice.index; /* the notice has overtaken these entries */
    if (message->type != CONSENSUS_HEARTBEAT || index <= message->commit)
        return;
    replica->notice.term = message->term;
    replica->notice.index = index;
    /* Up to an entry of the leader's own term, both logs are the same. */
    if (index >= replica_tail_first(tail) && index <= replica_tail_last(tail) &&
        replica_tail_term(tail, index) == message->term)
        message->commit = index;
}

/* Its disk has failed, or it has heard no leader since its start. One that has lost its leader is
 * not meant: that server may be back without the lead, and have less than this one. */
static bool misses_notices(const Replica *replica) {
    return replica->has_failed || !replica->engine ||
           (!replica->leader && replica->contact.commit == 0);
}

/* By the entries that it has applied. The notice of its removal is the last that a replica gets. */
static bool is_member(const Replica *replica) {
    for (size_t i = replica->changes.len; i-- > 0;)
        if (replica->changes.at[i].entry.replica == replica->id)
            return replica->changes.at[i].entry.kind != ENTRY_REMOVE;
    for (size_t i = 0; i < replica->members.len; i++)
        if (replica->members.at[i].replica == replica->id)
            return true;
    return false;
}

/* Until an entry of its own term is committed, a leader may announce less than the one before it
 * has acknowledged. */
static bool trails_leader(const Replica *replica) {
    return replica->leader && (replica->contact.commit > replica->group->index_applied ||
                               replica->applied_term < replica->term);
}

bool journal_is_behind(const JournalGroup *group, uint32_t leader_server, uint64_t leader_term) {
    const Replica *replica = group->replica;
    if (!replica)
        return false;
    if (replica_is_damaged(replica) || !is_member(replica) || trails_leader(replica))
        return true;
    /* A replica that has missed its removal hears nothing from later leaders. */
    return (misses_notices(replica) || replica->applied_term < leader_term) &&
           !replica_is_away(replica, (uint64_t)leader_server << 32);
}

bool journal_hears_commits(const JournalGroup *group) {
    const Replica *replica = group->replica;
    return replica && replica->leader && !replica_is_damaged(replica) && is_member(replica) &&
           replica->applied_term == replica->term && !misses_notices(replica);
}

bool journal_is_reapplying(const JournalGroup *group) {
    const Replica *replica = group->replica;
    return replica && group->index_applied < replica->shown.max &&
           group->index_applied < replica_tail_last(&replica->tail); /* a leader may have cut it */
}
