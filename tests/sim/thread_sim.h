/* Simulated threads: each has a stack of its own, and runs in the simulation's thread until it
 * waits for mail. So a log works with its two threads, as in a server. The linker must wrap
 * thread_start, thread_join and mailbox_wait. */
#pragma once

#include <stdint.h>

/* These concern the threads of the machine whose turn it is (machine_sim.h). */

/* That thread has mail, or its wait has ended. */
bool thread_sim_is_ready(const char *name);
/* It runs until it waits again. Nothing happens if it is not ready. */
void thread_sim_run(const char *name);
/* When the first wait ends by itself; UINT64_MAX: none does. */
uint64_t thread_sim_next_ns(void);
