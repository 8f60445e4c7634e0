#include "journal/raft/replica_status.h"

#include "io/clock.h"
#include "journal/raft/replica_private.h"

/* A busy follower always lacks the newest commit. It keeps up while it applies each within this. */
#define KEEP_UP_NS ((uint64_t)1 * NS_PER_S)

ReplicaHeard *replica_heard_of(const Replica *replica, uint64_t peer) {
    const ReplicaContact *contact = &replica->contact;
    for (size_t i = 0; i < contact->heard.len; i++)
        if (contact->heard.at[i].replica == peer)
            return &contact->heard.at[i];
    return NULL;
}

static bool is_in_time(const Replica *replica, const ReplicaHeard *heard) {
    const uint64_t waited_ns = replica->journal->home->now_ns - heard->goal_ns;
    return waited_ns < KEEP_UP_NS || waited_ns < KEEP_UP_NS + journal_rtt_ns(replica->journal);
}

static void note_acknowledged(const Replica *replica, ReplicaHeard *heard, uint64_t index) {
    if (index < heard->goal)
        return;
    heard->met_goal = index >= replica->committed || is_in_time(replica, heard);
    heard->goal = replica->committed;
    heard->goal_ns = replica->journal->home->now_ns;
}

bool journal_peer_keeps_up(const JournalGroup *group, uint64_t member) {
    const Replica *replica = group->replica;
    const ReplicaHeard *heard =
        replica && replica->is_leading ? replica_heard_of(replica, member) : NULL;
    return heard && heard->met_goal && is_in_time(replica, heard);
}

static void note_heard(Replica *replica, const ConsensusMessage *message, uint64_t now_ns) {
    ReplicaContact *contact = &replica->contact;
    ReplicaHeard *heard = replica_heard_of(replica, message->from);

    if (!heard) {
        if (contact->heard.len == REPLICA_PEERS_MAX) /* members have come and gone */
            vec_remove_ordered(&contact->heard, 0);
        vec_reserve_from(&contact->heard, 1, REPLICA_PEERS_USUAL);
        vec_push(&contact->heard, ((ReplicaHeard){.replica = message->from}));
        heard = &contact->heard.at[contact->heard.len - 1];
    }
    heard->at_ns = now_ns;
    replica_room_on_receive(heard, message);
    if (message->type == CONSENSUS_APPEND_REPLY)
        heard->has_readers = message->is_forced;
    if (message->type == CONSENSUS_APPEND_REPLY && !message->is_rejected)
        note_acknowledged(replica, heard, message->index);
    if (message->type == CONSENSUS_HEARTBEAT_REPLY && message->hint)
        heard->is_reluctant = message->hint == HINT_RELUCTANT;
}

static void note_commit(Replica *replica, uint64_t commit, uint64_t now_ns) {
    ReplicaContact *contact = &replica->contact;
    uint64_t applied = replica->group->index_applied;
    bool was_in_touch = replica->leader != 0;

    if (!was_in_touch || applied >= contact->goal) {
        contact->met_goal =
            was_in_touch && (applied >= contact->commit || now_ns - contact->goal_ns < KEEP_UP_NS);
        contact->goal = commit;
        contact->goal_ns = now_ns;
    }
    if (commit > contact->commit)
        contact->commit = commit;
}

void replica_note_contact(Replica *replica, const ConsensusMessage *message) {
    uint64_t now_ns = replica->journal->home->now_ns;

    note_heard(replica, message, now_ns);
    if (message->type == CONSENSUS_APPEND)
        note_commit(replica, message->commit, now_ns);
    else if (message->type == CONSENSUS_HEARTBEAT) /* A notice of a commit has no hint. */
        note_commit(replica, message->hint ? message->hint : message->commit, now_ns);
    else if (message->type == CONSENSUS_SNAPSHOT)
        note_commit(replica, message->index, now_ns);
}

void journal_note_commit(JournalGroup *group, uint64_t index) {
    Replica *replica = group->replica;
    if (replica && (replica->leader || replica->contact.commit) && !replica->is_leading &&
        index > replica->contact.commit)
        note_commit(replica, index, replica->journal->home->now_ns);
}

static bool keeps_up(const Replica *replica) {
    const ReplicaContact *contact = &replica->contact;

    if (replica->is_leading)
        return replica->has_announced_lead;
    if (!replica->leader || replica->has_failed || replica->group->snapshot_index != 0)
        return false;
    return replica->group->index_applied >= contact->commit ||
           (contact->met_goal && replica->journal->home->now_ns - contact->goal_ns < KEEP_UP_NS);
}

static void list_peers(const Replica *replica, ReplicaStatus *status) {
    ConsensusProgress all[REPLICA_PEERS_MAX];
    size_t count = journal_progress(replica->group, all, REPLICA_PEERS_MAX);

    status->peer_count = count < REPLICA_PEERS_MAX ? count : REPLICA_PEERS_MAX;
    for (size_t i = 0; i < status->peer_count; i++) {
        const ReplicaHeard *heard = replica_heard_of(replica, all[i].replica);
        status->peers[i] = (ReplicaPeer){.replica = all[i].replica,
                                         .durable = all[i].durable,
                                         .heard_ns = heard ? heard->at_ns : 0,
                                         .is_learner = all[i].is_learner,
                                         .is_reluctant = heard && heard->is_reluctant,
                                         .needs_snapshot = all[i].needs_a_state};
    }
}

bool journal_replica_status(const JournalGroup *group, ReplicaStatus *out_status) {
    const Replica *replica = group->replica;
    ConsensusView view = {0};

    if (!replica)
        return false;
    if (replica->engine && !replica_is_damaged(replica))
        consensus_view(replica->engine, &view);
    uint64_t last = replica_tail_last(&replica->tail), told = replica->contact.commit;
    *out_status = (ReplicaStatus){
        .role = view.role,
        .replica = replica->id,
        .leader = replica->leader,
        .term = replica->term,
        .vote = replica->noted.vote,
        .first = replica_tail_first(&replica->tail),
        .last = last,
        .last_term = replica_tail_term(&replica->tail, last),
        .committed = replica->committed,
        .applied = group->index_applied,
        .lag = told > group->index_applied ? told - group->index_applied : 0,
        .is_damaged = replica_is_damaged(replica),
        .had_leader = replica->leader != 0 || replica->applied_term > CONSENSUS_BOOTSTRAP_TERM,
        .keeps_up = keeps_up(replica),
    };
    list_peers(replica, out_status);
    return true;
}

uint64_t journal_server_epoch(const JournalGroup *group, uint32_t server) {
    const ReplicaWire *wire = group->replica ? group->replica->journal->wire : NULL;
    return wire && wire->epoch ? wire->epoch(wire->cookie, server) : 1;
}

bool journal_is_server_away(const Journal *journal, uint32_t server) {
    const ReplicaWire *wire = journal->wire;
    return wire && wire->epoch && wire->epoch(wire->cookie, server) == 0;
}

uint64_t journal_replica_log_bytes(const JournalGroup *group) {
    uint64_t bytes = 0;
    for (size_t i = 0; group->replica && i < group->replica->places.len; i++)
        bytes += group->replica->places.at[i].bytes;
    return bytes;
}
