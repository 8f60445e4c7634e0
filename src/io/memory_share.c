#include "io/memory_share.h"

#include <malloc.h>

#include "base/arith.h"
#include "io/atomic_count.h"
#include "io/clock.h"

enum { SHARES = 4, SHARE_BYTES_MIN = 2 * 1024 * 1024, MEASURE_AFTER_SHARE = 8 };

static MemoryUse (*_Atomic measure_use)(void);
static AtomicCount free_bytes, measure_at_ns, taken[SHARE_KINDS];

void memory_shares_begin(MemoryUse (*measure)(void)) {
    measure_use = measure;
    atomic_count_publish(&measure_at_ns, 0);
}

uint64_t memory_free(void) {
    MemoryUse (*measure)(void) = measure_use;
    if (!measure)
        return UINT64_MAX;
    const uint64_t now_ns = clock_mono_ns();
    if (now_ns < atomic_count_observe(&measure_at_ns))
        return atomic_count_get(&free_bytes);

    const MemoryUse use = measure();
    const uint64_t bytes = minus_or_zero(use.limit, minus_or_zero(use.size, use.cache_bytes));
    atomic_count_set(&free_bytes, bytes);
    atomic_count_publish(&measure_at_ns, now_ns + memory_growth_ns(bytes / MEASURE_AFTER_SHARE));
    return bytes;
}

uint64_t memory_share(void) {
    const uint64_t bytes = memory_free() / SHARES;
    return bytes > SHARE_BYTES_MIN ? bytes : SHARE_BYTES_MIN;
}

void memory_share_take(ShareKind kind, uint64_t bytes) {
    (void)atomic_count_add(&taken[kind], bytes);
}

void memory_share_give(ShareKind kind, uint64_t bytes) {
    (void)atomic_count_sub(&taken[kind], bytes);
}

uint64_t memory_share_taken(ShareKind kind) {
    return atomic_count_get(&taken[kind]);
}

/* The first comparison spares the usual call the clock. */
bool memory_share_is_short(ShareKind kind) {
    const uint64_t bytes = memory_share_taken(kind);
    return bytes > SHARE_BYTES_MIN / 2 && bytes > memory_share() / 2;
}

bool memory_share_is_spent(ShareKind kind) {
    return memory_share_is_short(kind) && memory_share_taken(kind) / 2 >= memory_share();
}

void memory_share_take_block(ShareKind kind, void *block) {
    const size_t bytes = malloc_usable_size(block);
    if (bytes >= SHARE_LARGE_BLOCK_BYTES)
        memory_share_take(kind, bytes);
}

void memory_share_give_block(ShareKind kind, void *block) {
    const size_t bytes = malloc_usable_size(block);
    if (bytes >= SHARE_LARGE_BLOCK_BYTES)
        memory_share_give(kind, bytes);
}
