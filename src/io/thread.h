/* Thread: start and join, for the few threads that are not workers (log, offload). */
#pragma once

#include <stdint.h>

#include "base/status.h"

typedef struct Thread Thread;

/* name: at most 15 characters, shown by the OS. Signals are blocked in it. */
MUST_CHECK Status thread_start(const char *name, void (*run)(void *cookie), void *cookie,
                               Thread **out_thread);

/* Waits for its end and frees it. NULL-safe. */
void thread_join(Thread *thread);

/* Not for workers, but before they run. */
void thread_sleep(uint64_t ns);

/* The calling thread, for good: it gets the CPU when others leave it. Not the main thread. */
void thread_give_way(void);

/* This is the CPU time of the calling thread. */
uint64_t thread_cpu_ns(void);

/* How long the calling thread has been ready to run without a CPU. 0: the system does not say. */
uint64_t thread_cpu_wait_ns(void);

/* CPUs this process may use: affinity mask and cgroup quota, at least 1. */
unsigned thread_cpu_count(void);
