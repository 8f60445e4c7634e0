/* Healing, evacuation and balance in the simulated cluster. */
#pragma once

#include "cluster_sim.h"

/* From now on servers heal after so long, and even out their leaders after so long; 0: never. */
void healing_configure(uint64_t heal_after_ms, uint64_t leaders_after_ms);
/* A step of a random run: a server flaps or is evacuated, or a balance goes on. use: the clients.
 */
void healing_do_anything(bool may_evacuate, void (*use)(unsigned via));
/* Asks for a plan and begins its moves. Returns how many it has. */
size_t healing_balance(unsigned via);
/* Asks once to undo them. False: no catalog knows an evacuated server. */
bool healing_undo_evacuations(void);
/* With the entry of level 10, which drops the replicas even if no server is spare. */
void healing_evacuate_as_level_10(unsigned n);
/* The last entry of a removal, without the wait for its replicas to move. */
void healing_propose_removal(unsigned n);

/* In the catalog of server n, which knows the stream. */
const Assignment *healing_assignment_on(unsigned n, const Book *book);
/* After each turn: each change of an assignment that this catalog applies keeps the rules. */
void healing_watch(unsigned n, Worker *worker);

/* cluster_sim.c. Only those random runs that heal and balance. */
void cluster_run_with_healing(void);
extern const ClusterScenario cluster_healing_scenarios[];
