/* The states of a replica, and its way from a restart to STATE_NORMAL. Private to journal/.
 * docs/internals/replication.md explains that way, under "Restarts". */
#pragma once

#include "journal/raft/catch_up.h"

typedef struct Replica Replica;

/* The order counts: see replica_is_damaged and replica_is_stopped. */
typedef enum ReplicaState {
    /* Its server asks the peers whether the store was rolled back (replica_witness.c). It neither
     * votes, acknowledges nor leads. */
    STATE_RECOVERING,
    /* It acknowledges entries, and votes on a condition (catch_up.h). */
    STATE_CATCHING_UP,
    STATE_NORMAL,

    /* These take part in nothing until a snapshot has repaired them. */
    STATE_CORRUPT,    /* some of its data cannot be read; the next start checks again */
    STATE_INCOMPLETE, /* it may lack a vote or an acknowledged entry; checkpoints keep that */

    /* These take part in nothing, and ask for no snapshot. */
    STATE_STOPPED,            /* until the next start */
    STATE_STOPPED_INCOMPLETE, /* likewise, and then STATE_INCOMPLETE */
    STATE_DIVERGED,           /* it has entries that its group lacks, and gets archived */
} ReplicaState;

/* The only function that changes Replica.state. Asserts that the transition is allowed. */
void replica_set_state(Replica *replica, ReplicaState next);

/* Before the engine runs or gets a message: ends STATE_RECOVERING if the peers have answered.
 * False: the server still waits for them. */
bool replica_check_recovery(Replica *replica);
/* After it has applied entries or won an election: ends STATE_CATCHING_UP if it has caught up. */
void replica_check_catch_up(Replica *replica);

void replica_restart_on_tick(Replica *replica);
/* Sees each message of the engine. */
void replica_restart_on_send(Replica *replica, ConsensusMessage *message);
/* False: the engine must not get the message now, or the replica is gone. */
bool replica_restart_on_receive(Replica *replica, const ConsensusMessage *message);
