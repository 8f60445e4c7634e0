/* ThreadLoad: how busy the calling thread is, by its CPU time. The wall clock would also count
 * what it has waited for a core, and a further thread does not shorten that. */
#pragma once

#include <stdint.h>

#include "io/clock.h"

/* A turn that takes more CPU than this is heavy: other workers should not wait behind it. */
enum { HEAVY_TURN_NS = NS_PER_MS };

typedef struct LoadSample {
    uint64_t mono_ns, cpu_ns;
} LoadSample;

typedef struct ThreadLoad {
    LoadSample first, last; /* of the present period */
} ThreadLoad;

/* The calling thread has waited so long for another process to work for it. That counts as its own
 * CPU time. */
void thread_load_add_wait(uint64_t ns);

/* This begins a period. */
void thread_load_begin(ThreadLoad *load, uint64_t now_ns);
/* This comes before each turn. It seldom makes a system call. */
void thread_load_update(ThreadLoad *load, uint64_t now_ns);
bool thread_load_was_heavy(const ThreadLoad *load, uint64_t began_ns, uint64_t took_ns);

uint64_t thread_load_period_ns(const ThreadLoad *load);
/* This is the part of a core that the period has taken. */
unsigned thread_load_percent(const ThreadLoad *load);
