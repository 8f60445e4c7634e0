/* The rule for a restarted replica (journal/raft/catch_up.h), applied as replica_restart.c does,
 * and the fault that it is for. Without ConsensusWorld.has_restart_rule the hosts run plain Raft.
 */
#pragma once

#include "consensus_host.h"

void restart_begin(ConsensusHost *host);
void restart_on_tick(ConsensusHost *host);
void restart_on_turn(ConsensusHost *host);
void restart_on_send(ConsensusHost *host, ConsensusMessage *message);
/* False: the engine must not get the message. */
bool restart_on_receive(ConsensusHost *host, const ConsensusMessage *message);

/* All servers crash, so that none remembers what the victim has acknowledged. Its log loses up to
 * max durable entries at its end. Returns how many. */
unsigned restart_drop_block(ConsensusHost *victim, unsigned max);
