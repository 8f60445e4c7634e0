/* A consensus engine for tests of its host, without Rust: replicas that live in one process, and
 * know of each other. Elections need no messages: who ticks without a leader looks at the others,
 * and leads when a majority is there and none of it has more. All else is as consensus.h says. One
 * group at a time. */
#pragma once

#include "journal/raft/consensus.h"

/* What replicas promised in an earlier test is forgotten. None is open. */
void consensus_fake_reset(void);
/* Nothing reaches that replica, or comes from it; 0: all are heard again. The test drops its
 * messages. */
void consensus_fake_cut_off(uint64_t replica);
