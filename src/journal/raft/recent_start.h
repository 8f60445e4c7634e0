/* A disk may lose its last blocks without any peer noticing (replica_witness.c): a leader answers
 * a write before peers hear of its block, and the leader that has heard of a follower's block may
 * crash before it saves that. The vote of such a replica could elect one that lacks the write.
 *
 * So after a start a replica grants pre-votes, also its own, on the condition that all voters that
 * are up grant theirs: one of them has the write. A majority without conditions wins as usual. The
 * condition ends when the replica knows a leader, or after three seconds.
 *
 * CONSENSUS_PREVOTE_REPLY has these voters in `hint`, as a bit for each server. Older releases
 * send 0 and ignore it. */
#pragma once

#include "journal/raft/consensus.h"

typedef struct Replica Replica;

typedef struct RecentStart {
    unsigned ticks_left; /* 0: it grants without a condition */
    /* Servers, in the replica's own latest round of pre-votes. */
    uint64_t granted, granted_freely;
    uint64_t required; /* by the conditions of the others */
} RecentStart;

/* After recovery. */
void recent_start_begin(Replica *replica);
void recent_start_on_tick(Replica *replica);
void recent_start_on_send(Replica *replica, ConsensusMessage *message);
/* False: the engine must not get the message now, or the replica is gone. */
bool recent_start_on_receive(Replica *replica, const ConsensusMessage *message);
