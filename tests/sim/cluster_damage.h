/* What careless hands and bad disks do to a server's store, and the simulation's own record of it.
 * A server that has lost data counts as failed until it has caught up. Only a failed server may
 * find a replica incomplete, or differ from the others. */
#pragma once

#include <stdint.h>

/* The store of server n has lost data. */
void damage_note_loss(unsigned n);
/* Its files are corrupt, which any later start may be the first to find. */
void damage_note_corruption(unsigned n);
/* The cluster is settled: compares the replicas of failed servers with the ledger. They have caught
 * up then. */
void damage_check_repairs(void);
/* Server n has opened its store. */
void damage_on_start(unsigned n);
/* A replica is stopped after a warning. Fails the seed unless a server that had lost data has gone
 * on without a peer. */
void damage_check_warning(uint32_t group);
/* The line comes from the machine whose turn it is. */
void damage_on_log_line(const char *event, const char *facts);

/* The server is down. Some of its files rot, are cut short or are gone. */
void damage_files(unsigned n);
/* The server is down. Four bytes in the last block of its log change. */
void damage_last_block(unsigned n);
/* The server runs. Its files rot, and its scrubber begins a pass. */
void damage_running(unsigned n);
/* Its scrubber begins a pass. */
void damage_scrub(unsigned n);
