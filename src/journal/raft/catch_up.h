/* How a replica votes from a restart until it has caught up. Pure functions, which the replica
 * (replica_restart.c) and the consensus simulation share.
 *
 * A disk can lose its last block before any peer has saved that it existed (replica_witness.c). If
 * the block had an acknowledged entry, another voter has that entry, and refuses a candidate that
 * lacks it. So the pre-vote of a restarted replica, also for itself, has a condition: it counts
 * only if the other voters grant theirs too. A majority without conditions wins as usual.
 *
 * Sets of servers have a bit for each. CONSENSUS_PREVOTE_REPLY has the condition in `hint`. */
#pragma once

#include "journal/raft/consensus.h"

enum {
    /* A restarted server waits so long for a peer that may be up, and does not answer. */
    PEER_WAIT_MS = 5 * 1000,
    /* If its start has dropped a last block, it waits so long for one that is absent. */
    DROPPED_BLOCK_WAIT_MS = 60 * 1000,
};

/* The voters of a group, as one of its replicas sees them. */
typedef struct Voters {
    unsigned count;
    uint64_t self;
    uint64_t present;       /* the others that are connected, and have spoken since the start */
    uint64_t absent;        /* the rest, and those that cannot vote yet after their own start */
    bool has_dropped_block; /* this server, at its start */
} Voters;

/* All 0 at a start. */
typedef struct CatchUp {
    unsigned present_ms, absent_ms;      /* how long it has waited for such voters */
    uint64_t prevoted_term;              /* the highest for which it has granted a pre-vote */
    uint64_t leader_term, leader_commit; /* from the first message of the newest leader */
} CatchUp;

/* The servers that must grant a pre-vote for this replica's to count. */
uint64_t catch_up_condition(const CatchUp *catch_up, const Voters *voters);
/* Adds the condition to a pre-vote that the engine has granted. */
void catch_up_grant(CatchUp *catch_up, const Voters *voters, ConsensusMessage *reply);
/* False: the candidate may have counted a pre-vote from before the restart. */
bool catch_up_may_vote(const CatchUp *catch_up, const Voters *voters,
                       const ConsensusMessage *request);

typedef enum CatchUpTimeout {
    TIMEOUT_NONE,
    TIMEOUT_OF_PRESENT,
    TIMEOUT_OF_ABSENT, /* the caller clears has_dropped_block */
} CatchUpTimeout;
/* So much time has passed without a leader. Returns the wait that has ended with it. */
CatchUpTimeout catch_up_wait(CatchUp *catch_up, const Voters *voters, unsigned ms);

/* Sees each message of its own term or a later one. A heartbeat has its leader's commit in `hint`.
 */
void catch_up_on_message(CatchUp *catch_up, const ConsensusMessage *message);
/* The replica has applied that entry. True: it has all that it can have acknowledged before. */
bool catch_up_is_done(const CatchUp *catch_up, uint64_t index, uint64_t term);

/* The grants that a candidate has got in one round; all 0 when it begins. */
typedef struct PreVotes {
    uint64_t granted, granted_freely;
    uint64_t required; /* by their conditions */
} PreVotes;

void prevotes_add(PreVotes *round, uint64_t server, uint64_t condition);
/* Whether the engine may count them. own: the candidate's own condition. */
bool prevotes_are_valid(const PreVotes *round, const Voters *voters, uint64_t own);
