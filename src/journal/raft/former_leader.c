#include "journal/raft/former_leader.h"

#include "journal/raft/replica_private.h"

enum { ABSTAIN_TICKS = 3000 / REPLICA_TICK_MS };

void former_leader_start(Replica *replica) {
    const uint64_t last_term = replica_tail_term(&replica->tail, replica_tail_last(&replica->tail));

    if (replica->durable.vote == replica->id && last_term == replica->durable.term)
        replica->former_leader.ticks_left = ABSTAIN_TICKS;
}

void former_leader_on_tick(Replica *replica) {
    FormerLeader *former = &replica->former_leader;

    if (replica->leader)
        former->ticks_left = 0;
    else if (former->ticks_left && !witness_is_waiting(replica->journal->store->witness))
        former->ticks_left--;
}

/* 0: the other voters that are up are too few. */
static int quorum_of_others(const Replica *replica) {
    ConsensusMember members[REPLICA_MEMBERS_MAX];
    const size_t count = journal_members(replica->group, members, REPLICA_MEMBERS_MAX);
    int voters = 0, others = 0;

    for (size_t i = 0; i < count && i < REPLICA_MEMBERS_MAX; i++) {
        const uint64_t member = members[i].replica;
        voters += !members[i].is_learner;
        others +=
            !members[i].is_learner && member != replica->id && !replica_is_away(replica, member);
    }
    return 2 * others > voters ? voters / 2 + 1 : 0;
}

bool former_leader_on_receive(Replica *replica, const ConsensusMessage *message) {
    FormerLeader *former = &replica->former_leader;

    if (replica->leader)
        former->ticks_left = 0;
    if (former->ticks_left == 0)
        return true;
    if (message->type == CONSENSUS_PREVOTE)
        return quorum_of_others(replica) == 0;
    if (message->type != CONSENSUS_PREVOTE_REPLY || message->is_rejected)
        return true;
    former->granted |= UINT64_C(1) << (message->from >> 32) % 64;
    return __builtin_popcountll(former->granted) >= quorum_of_others(replica);
}
