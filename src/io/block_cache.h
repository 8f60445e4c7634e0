/* The block cache: blocks of immutable files, for all threads of the process. It reads no file: a
 * caller that misses a block reads it, and puts it in.
 *
 * A hit takes no lock. Each thread has a few pins (hazard pointers), and a block stays in memory
 * while a pin is on it. Other blocks are evicted by the CLOCK algorithm. */
#pragma once

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

enum {
    BLOCK_CACHE_BLOCK_BYTES = 4096,
    BLOCK_CACHE_SLACK = 8, /* bytes behind a block that may be read, and mean nothing */
    BLOCK_CACHE_PINS = 20, /* of a thread */
};

/* The cached blocks of one file. Zero-initialised has no blocks. The fields are private. */
typedef struct BlockTable {
    _Atomic(uintptr_t) *entries;
    size_t count;
} BlockTable;

void block_table_init(BlockTable *table, size_t count);
/* Frees its blocks, pinned ones too. No thread may use the table any more. */
void block_table_done(BlockTable *table);
/* Evicts its blocks that have no pin. O(count). */
void block_table_evict(const BlockTable *table);

/* NULL: the block is not cached. The bytes stay until this thread uses that pin again. */
const char *block_cache_get(const BlockTable *table, size_t block, unsigned pin);
/* Copies the bytes in, unless another thread was faster. Returns what block_cache_get would. */
const char *block_cache_put(const BlockTable *table, size_t block, unsigned pin, const char *bytes);

/* Releases all pins of this thread. */
void block_cache_unpin(void);

/* It may be evicted at any moment afterwards. */
static inline bool block_cache_has(const BlockTable *table, size_t block) {
    return atomic_load_explicit(&table->entries[block], memory_order_relaxed) != 0;
}

/* Brings a byte of the block into the CPU's cache, if the block is here. */
static inline void block_cache_prefetch(const BlockTable *table, size_t block, size_t offset) {
    const uintptr_t entry = atomic_load_explicit(&table->entries[block], memory_order_relaxed);
    if (entry)
        __builtin_prefetch((const void *)(entry + offset));
}

uint64_t block_cache_bytes(void);
/* The cache takes up to a quarter of the process's limit (memory_use.h). The kernel
 * cannot reclaim it, so it shrinks to as little as 1/32 while the process uses more than two
 * thirds. Call this regularly, as the heap also grows while no block is read. */
void block_cache_fit(void);
/* memory_use calls this instead. It lowers *size by what it frees, and returns how much more it
 * could. */
uint64_t block_cache_fit_into(uint64_t limit, uint64_t *size);
/* Replaces the limit in that rule; 0 goes back to it. */
void block_cache_set_memory(uint64_t bytes);
