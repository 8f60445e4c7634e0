/* Looks into the servers of the simulated cluster; what is wrong ends the seed. */
#pragma once

#include "cluster_ledger.h"

/* After each turn: one leader a term; one entry for an index and term; replicas that have applied
 * the same index have the same state; a new leader has all that was confirmed; a started stream
 * serves unless it has an obstacle. */
void watch_worker(unsigned n, Worker *worker);

/* A majority is lost: its entries and states may be replaced by others. */
void watch_forget(void);
void watch_forget_group(uint32_t id);
/* A majority has lost entries of that replica: its states are no measure for the others any more.
 */
void watch_outvote(uint32_t group, uint64_t replica);

/* The server that serves the stream in the highest term; NOBODY. */
unsigned watch_leader_of(const Book *book);
bool watch_is_quiet(unsigned n, const Book *book);
/* Runs until all streams are led, have their replicas, and these are equal and quiet. No
 * write waits in a leader then: the audit takes what is confirmed for applied by every replica. */
void watch_until_settled(uint64_t ms_max);
/* In a settled cluster, each replica has what the ledger says, byte for byte; each server takes
 * writes and reads; consumers deliver all that was not acknowledged. */
void watch_audit(void);
/* The value at *seq on server n, or else the next one, whose sequence *seq is then. NULL: none. */
Value *watch_read_next(unsigned n, const Book *book, uint64_t *seq);
