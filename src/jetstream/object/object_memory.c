#include "jetstream/object/object_memory.h"

#include "io/atomic_count.h"

static const uint64_t SIZES[OBJECT_POOLS] = {
    [POOL_WRITES] = 32 << 20,
    [POOL_READS] = 32 << 20,
    [POOL_WAITING_PARTS] = 80 << 20,
    [POOL_DOCUMENTS] = 32 << 20,
};

static AtomicCount taken[OBJECT_POOLS];

void object_memory_take(ObjectPool pool, size_t bytes) {
    if (bytes)
        atomic_count_add(&taken[pool], bytes);
}

void object_memory_give(ObjectPool pool, size_t bytes) {
    if (bytes)
        atomic_count_sub(&taken[pool], bytes);
}

bool object_memory_is_short(ObjectPool pool) {
    return atomic_count_get(&taken[pool]) >= SIZES[pool];
}
