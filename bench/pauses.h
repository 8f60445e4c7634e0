/* Pauses: when a CPU ran nothing of ours though it was due, since the machine was stopped from
 * outside (a virtual one, by its quota) or did the work of its kernel. A thread per CPU, of a
 * priority above everybody's, wakes up five thousand times a second and notes when it was late. */
#pragma once

#include <stdint.h>

/* False: the system does not give the priority (it takes root), and nothing is watched. */
bool pauses_watch(void);

/* Whether one fell between the two times (monotonic), or was so near before that what had queued up
 * was still being worked off. */
bool pauses_hit(uint64_t from_ns, uint64_t to_ns);
