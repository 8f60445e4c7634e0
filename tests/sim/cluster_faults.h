/* What happens to the servers, disks and links of the simulated cluster. */
#pragma once

#include "cluster_world.h"

/* Nothing comes from server n or reaches it; its links stay up. */
void fault_isolate(unsigned n);
/* Only the link between these two servers fails: it is silent in one direction or in both, or its
 * connections close and cannot be opened again. */
void fault_break_link(unsigned one, unsigned other);
void fault_mend_link(unsigned one, unsigned other);
/* Cuts the link between the two, among five servers. Each of the others loses a link too, so that
 * the leader finds no better successor. */
void fault_cut_off_from_leader(unsigned n, unsigned leader);
/* Server n is so far from all others, for good. A handshake takes five round trips, as with TLS. */
void fault_move_away(unsigned n, unsigned round_trip_ms);
/* Its time of day jumps by so much. */
void fault_set_clock(unsigned n, int64_t seconds);
/* Its files are copied, all at one moment. */
void fault_back_up(unsigned n);
/* These happen to a server that is down: the files are copied back; its disk is as it was then, so
 * that no file shows it; it gets an empty disk; a sector of its log is overwritten. */
void fault_restore(unsigned n);
void fault_roll_back(unsigned n);
void fault_wipe(unsigned n);
void fault_rot(unsigned n);
void fault_rot_at(unsigned n, LogPosition place);

/* One of the faults that lose nothing durable. kinds: a bit for each that may be chosen. */
void fault_any(unsigned n, unsigned kinds);
/* One of those that leave the other servers, and the links between them, alone. */
void fault_any_of_one(unsigned n);
/* Server n runs, and its disk and links work. */
void fault_heal(unsigned n);
void fault_heal_all(void);
/* A reload takes JetStream from the clients' account, also for later starts, until it is healed. */
void fault_take_account(unsigned n);
