#include "journal/raft/recent_start.h"

#include "journal/raft/witness_private.h"

enum { CONDITION_TICKS = 3000 / REPLICA_TICK_MS };

typedef struct Voters {
    uint64_t at[REPLICA_MEMBERS_MAX];
    size_t count;
} Voters;

void recent_start_begin(Replica *replica) {
    replica->recent_start.ticks_left = CONDITION_TICKS;
}

void recent_start_on_tick(Replica *replica) {
    RecentStart *start = &replica->recent_start;

    if (replica->leader)
        start->ticks_left = 0;
    else if (start->ticks_left && !witness_is_waiting(replica->journal->store->witness))
        start->ticks_left--;
}

static uint64_t bit_of(uint64_t member) {
    return UINT64_C(1) << (member >> 32) % 64;
}

static Voters voters_of(const Replica *replica) {
    ConsensusMember members[REPLICA_MEMBERS_MAX];
    const size_t count = journal_members(replica->group, members, REPLICA_MEMBERS_MAX);
    Voters voters = {0};

    for (size_t i = 0; i < count && i < REPLICA_MEMBERS_MAX; i++)
        if (!members[i].is_learner)
            voters.at[voters.count++] = members[i].replica;
    return voters;
}

/* The start has waited for a silent peer already. */
static bool is_up(const Replica *replica, uint64_t peer) {
    return !replica_is_away(replica, peer) &&
           witness_has_heard(replica->journal->store->witness, peer);
}

/* The servers that must grant a pre-vote for this replica's to count. */
static uint64_t own_condition(const Replica *replica) {
    uint64_t servers = 0;

    if (replica->recent_start.ticks_left == 0)
        return 0;
    const Voters voters = voters_of(replica);
    for (size_t i = 0; i < voters.count; i++)
        if (voters.at[i] != replica->id && is_up(replica, voters.at[i]))
            servers |= bit_of(voters.at[i]);
    return servers;
}

void recent_start_on_send(Replica *replica, ConsensusMessage *message) {
    RecentStart *start = &replica->recent_start;

    if (message->type == CONSENSUS_PREVOTE)
        *start = (RecentStart){.ticks_left = start->ticks_left};
    else if (message->type == CONSENSUS_PREVOTE_REPLY && !message->is_rejected)
        message->hint = own_condition(replica);
}

/* Gives the engine the grants that were withheld before last. It counts each voter once. */
static bool count_earlier_grants(Replica *replica, const Voters *voters,
                                 const ConsensusMessage *last) {
    ConsensusMessage grant = *last;

    for (size_t i = 0; i < voters->count; i++) {
        grant.from = voters->at[i];
        if (grant.from != last->from && (replica->recent_start.granted & bit_of(grant.from)) &&
            !replica_called(replica, consensus_receive(replica->engine, &grant)))
            return false;
    }
    return true;
}

static bool on_grant(Replica *replica, const ConsensusMessage *grant) {
    RecentStart *start = &replica->recent_start;
    const uint64_t own = own_condition(replica);

    start->granted |= bit_of(grant->from);
    start->granted_freely |= grant->hint ? 0 : bit_of(grant->from);
    start->required |= grant->hint;
    if (!own && !start->required)
        return true;
    const Voters voters = voters_of(replica);
    const size_t free_grants = (size_t)__builtin_popcountll(start->granted_freely) + !own;
    const uint64_t missing = (start->required | own) & ~(start->granted | bit_of(replica->id));
    return (!missing || 2 * free_grants > voters.count) &&
           count_earlier_grants(replica, &voters, grant);
}

bool recent_start_on_receive(Replica *replica, const ConsensusMessage *message) {
    if (replica->leader)
        replica->recent_start.ticks_left = 0;
    if (message->type != CONSENSUS_PREVOTE_REPLY || message->is_rejected)
        return true;
    return on_grant(replica, message);
}
