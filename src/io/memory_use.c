#include "io/memory_use.h"

#include <malloc.h>

#include "base/arith.h"
#include "io/atomic_count.h"
#include "io/block_cache.h"
#include "io/clock.h"
#include "io/io_memory.h"
#include "io/process.h"
#include "io/thread.h"

enum { LIMIT_KEPT_S = 5, SOCKETS_KEPT_MS = 100, GROWTH_BYTES_PER_NS = 4 };

enum { CLAIM_POLL_MS = 20, CLAIM_WAIT_MS_MAX = 60 * 1000 };

static AtomicCount claimed, limit, limit_due_ns, in_sockets, sockets_due_ns;
static uint64_t (*_Atomic ceiling_of)(uint64_t limit);

uint64_t memory_size(void) {
    return process_anonymous_bytes() + atomic_count_get(&claimed);
}

/* A container's limit can change while it runs. */
static uint64_t current_limit(uint64_t now_ns) {
    if (now_ns >= atomic_count_observe(&limit_due_ns)) {
        atomic_count_set(&limit, process_heap_bytes_max());
        atomic_count_publish(&limit_due_ns, now_ns + (uint64_t)LIMIT_KEPT_S * NS_PER_S);
    }
    return atomic_count_get(&limit);
}

/* The group may have other processes, whose sockets have no part in a limit of this one alone. */
static uint64_t socket_bytes(uint64_t limit_bytes, uint64_t now_ns) {
    if (now_ns >= atomic_count_get(&sockets_due_ns)) {
        atomic_count_set(&sockets_due_ns, now_ns + (uint64_t)SOCKETS_KEPT_MS * NS_PER_MS);
        atomic_count_set(&in_sockets,
                         limit_bytes < process_ulimit_bytes() ? process_socket_bytes() : 0);
    }
    return atomic_count_get(&in_sockets);
}

MemoryUse memory_use(void) {
    const uint64_t now_ns = clock_mono_ns();
    MemoryUse use = {.size = memory_size(), .limit = current_limit(now_ns)};

    use.size += socket_bytes(use.limit, now_ns);
    use.cache_bytes = block_cache_fit_into(use.limit, &use.size);
    return use;
}

void memory_claim(uint64_t bytes) {
    (void)atomic_count_add(&claimed, bytes);
    block_cache_fit();
}

void memory_unclaim(uint64_t bytes) {
    (void)atomic_count_sub(&claimed, bytes);
}

void memory_set_ceiling(uint64_t (*ceiling)(uint64_t limit)) {
    ceiling_of = ceiling;
}

static bool is_above_ceiling(void) {
    const MemoryUse use = memory_use();
    return use.size > ceiling_of(use.limit);
}

bool memory_claim_when_free(uint64_t bytes) {
    memory_claim(bytes);
    for (unsigned ms = 0; ceiling_of && is_above_ceiling(); ms += CLAIM_POLL_MS) {
        if (ms >= CLAIM_WAIT_MS_MAX) {
            memory_unclaim(bytes);
            return false;
        }
        thread_sleep((uint64_t)CLAIM_POLL_MS * NS_PER_MS);
    }
    return true;
}

uint64_t memory_trim(void) {
    process_trim_memory();
    const struct mallinfo2 heap = mallinfo2();
    return minus_or_zero(process_anonymous_bytes(),
                         heap.uordblks + heap.hblkhd + io_memory_bytes());
}

uint64_t memory_growth_ns(uint64_t bytes) {
    const uint64_t ns = bytes / GROWTH_BYTES_PER_NS;
    return ns < NS_PER_MS ? NS_PER_MS : ns > NS_PER_S ? NS_PER_S : ns;
}
