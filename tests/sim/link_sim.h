/* Simulated links: cluster/link.h between the machines of one process (machine_sim.h). Frames of a
 * link arrive whole and in order, when the simulation says so; with a link that breaks, what was on
 * its way is lost. Stands before the cluster library's own. */
#pragma once

#include "base/rand.h"
#include "cluster/link.h"

/* The server of the machine whose turn it is, at set-up: each of its workers, the main one too,
 * gets a Cluster. Handlers come next, then link_sim_begin. */
void link_sim_join(Worker **all, unsigned workers);
/* From now on it has links to all machines that did the same. */
void link_sim_begin(void);
/* What it sends from now on goes nowhere. */
void link_sim_silence(void);
/* It ended, or died: the others see their links go. Before its workers are freed. */
void link_sim_leave(void);

/* The machine whose turn it is takes what has arrived, some of it or all (rand NULL). False: there
 * was nothing. */
bool link_sim_run(Rand *rand);
/* This runs only the links of one worker. */
bool link_sim_run_worker(Worker *worker, Rand *rand);
/* False: that would find nothing. */
bool link_sim_has_input(const Worker *worker);

/* Nothing arrives from one at the other, until it is mended: then what waits does. */
void link_sim_cut(unsigned from, unsigned to, bool is_cut);
/* Cuts both directions, and both ends see their links close. Each is mended like a cut. */
void link_sim_close(unsigned one, unsigned other);
bool link_sim_is_cut(unsigned from, unsigned to);
/* The frames of one lane wait, as behind a backlog, while the other links go on. */
void link_sim_slow_lane(unsigned from, unsigned to, unsigned lane, bool is_slow);
/* All links between the two end; they begin anew by themselves. */
void link_sim_break(unsigned one, unsigned other);
void link_sim_break_lane(unsigned one, unsigned other, unsigned lane);

/* The network between two machines, in both directions. All zero at first: nothing takes time. */
typedef struct LinkPath {
    unsigned delay_ms;
    unsigned bytes_per_ms; /* of each link; 0: no limit */
    unsigned handshake_ms; /* until a link is up */
} LinkPath;
void link_sim_set_path(unsigned one, unsigned other, LinkPath path);
/* Some path has a delay. */
bool link_sim_is_wide(void);
/* The network's time, which is no machine's. */
void link_sim_set_time(uint64_t now_ms);
/* When the next frame arrives or handshake ends; UINT64_MAX: none is under way. */
uint64_t link_sim_next_ms(void);
/* A handshake runs on the machine whose turn it is. */
bool link_sim_is_connecting(void);
