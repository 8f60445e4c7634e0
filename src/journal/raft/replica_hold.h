/* A follower holds appends in memory while its group waits for its turn at the disk
 * (group_share.h). To Raft they are late on the network, so the leader's window slows the sender,
 * and heartbeats pass. Private to journal/. */
#pragma once

#include "journal/raft/replica_private.h"

/* True: it keeps a copy, and passes that to replica_take_message later. */
bool replica_hold(Replica *replica, const ConsensusMessage *message, Slice records);
/* The engine is about to get an append with these records, which are valid. */
void replica_hold_note(Replica *replica, const ConsensusMessage *append, Slice records);
/* Drops what it holds. */
void replica_hold_end(Replica *replica);

/* replica.c: the rest of replica_receive. */
void replica_take_message(Replica *replica, const ConsensusMessage *message, Slice records);
