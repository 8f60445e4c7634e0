/* Clock: the only source of time. In simulation it is virtual. */
#pragma once

#include <stdint.h>

enum { NS_PER_US = 1000, NS_PER_MS = 1000 * 1000, NS_PER_S = 1000 * 1000 * 1000 };

/* Monotonic, arbitrary start. */
uint64_t clock_mono_ns(void);

/* Unix time. */
int64_t clock_wall_ns(void);

/* The first multiple of interval_ns after now_ns. Periodic timers that are set for it fire
 * together, so an idle process wakes once for all of them. */
static inline uint64_t clock_next_multiple_ns(uint64_t now_ns, uint64_t interval_ns) {
    return (now_ns / interval_ns + 1) * interval_ns;
}
