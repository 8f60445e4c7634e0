/* A leader answers a write before any peer has heard of the block that holds it. So if its disk
 * loses that block, no peer can tell it (replica_witness.c), and its vote could elect a replica
 * that lacks the write. After a start its vote therefore does not count in pre-votes, as long as
 * the other voters that are up are a majority: one of them has the write. If they elect nobody
 * within three seconds, it votes again. */
#pragma once

#include "journal/raft/consensus.h"

typedef struct Replica Replica;

typedef struct FormerLeader {
    unsigned ticks_left; /* 0: its vote counts */
    uint64_t granted;    /* a bit for each server that has granted it a pre-vote */
} FormerLeader;

/* After recovery. */
void former_leader_start(Replica *replica);
void former_leader_on_tick(Replica *replica);
/* False: the engine must not get the message. */
bool former_leader_on_receive(Replica *replica, const ConsensusMessage *message);
