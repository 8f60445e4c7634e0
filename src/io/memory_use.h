/* The process's size against its limit: the one figure by which the server judges its memory.
 * For any thread. */
#pragma once

#include <stdint.h>

typedef struct MemoryUse {
    uint64_t size;        /* that the kernel cannot reclaim, and what is claimed */
    uint64_t limit;       /* process_heap_bytes_max; a change counts within a few seconds */
    uint64_t cache_bytes; /* of size: the block cache gives them up as others need them */
} MemoryUse;

/* One system call, as a rule. It also makes the block cache fit. */
MemoryUse memory_use(void);

/* For large memory that is about to be taken: it counts as used, so that the block cache makes way
 * and publishers do not take its place. Unclaim it once it is written to. */
void memory_claim(uint64_t bytes);
void memory_unclaim(uint64_t bytes);
/* Blocking: claims them, and waits until the others have made way. False: they have not, and
 * nothing is claimed. Only a process with a ceiling waits; that gives the largest need for a limit.
 */
bool memory_claim_when_free(uint64_t bytes);
void memory_set_ceiling(uint64_t (*ceiling)(uint64_t limit));
/* MemoryUse.size without what sockets hold. */
uint64_t memory_size(void);

/* Gives freed memory back to the system. Returns how much of the size is free all the same, in
 * pages that are partly used. Takes milliseconds. */
uint64_t memory_trim(void);

/* How long it takes at least until the process has grown by so many bytes: 1 ms to 1 s. */
uint64_t memory_growth_ns(uint64_t bytes);
