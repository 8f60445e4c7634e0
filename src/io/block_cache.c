#include "io/block_cache.h"

#include <string.h>

#include "base/arith.h"
#include "base/list.h"
#include "base/mem.h"
#include "io/io_memory.h"
#include "io/lock.h"
#include "io/memory_use.h"
#include "io/thread_local.h"

enum {
    SHARE_MAX = 4,
    SHARE_MIN = 32,
    PUTS_PER_FIT = 1024,
    SLABS_PER_FIT_MAX = 32, /* that are given back; the next call goes on */
    CLOCK_STEPS_MAX = 64,   /* then a block is evicted although it was used */
};

/* An entry of a table is 0 or the address of a Frame. The clock's hand adds this bit, and a hit
 * clears it. */
static const uintptr_t UNUSED_SINCE = 1;

typedef struct Frame {
    char bytes[BLOCK_CACHE_BLOCK_BYTES + BLOCK_CACHE_SLACK]; /* first */
    _Atomic(uintptr_t) *entry;                               /* NULL: it is free */
    Link link;                                               /* in cache.frames or cache.free */
} Frame;

enum { SLAB_FRAMES = IO_MEMORY_HUGE_BYTES / sizeof(Frame) };

/* One huge page: with small pages, misses of the TLB take most of a look-up's time. */
typedef struct Slab {
    Frame frames[SLAB_FRAMES];
    Link link;
    unsigned used;
} Slab;
static_assert(sizeof(Slab) <= IO_MEMORY_HUGE_BYTES, "a slab is one huge page");

typedef struct Pins {
    _Atomic(uintptr_t) frames[BLOCK_CACHE_PINS];
    Link link;
} Pins;

static struct {
    Lock lock;   /* of the other fields, and for changing the frame of an entry */
    List frames; /* the clock's hand is at the front */
    List free, slabs, pins;
    uint64_t count, count_max; /* of frames in use */
    uint64_t slab_count, puts;
    uint64_t memory_bytes; /* block_cache_set_memory */
} cache = {.lock = LOCK_INITIALIZER,
           .frames = {&cache.frames, &cache.frames},
           .free = {&cache.free, &cache.free},
           .slabs = {&cache.slabs, &cache.slabs},
           .pins = {&cache.pins, &cache.pins}};

static thread_local Pins *own_pins;

/* ---- pins ---- */

static void free_pins(void *object) {
    Pins *pins = object;
    lock_take(&cache.lock);
    list_remove(&pins->link);
    lock_give(&cache.lock);
    own_pins = NULL;
    mem_free(pins);
}

static void make_own_pins(void) {
    static ThreadLocal local = {.bytes = sizeof(Pins), .free = free_pins};
    own_pins = thread_local_get(&local);
    lock_take(&cache.lock);
    list_push_back(&cache.pins, &own_pins->link);
    lock_give(&cache.lock);
}

static inline _Atomic(uintptr_t) *own_pin(unsigned pin) {
    if (!own_pins)
        make_own_pins();
    return &own_pins->frames[pin];
}

/* The reader sets its pin and then reads the entry again; try_evict clears the entry and then reads
 * the pins. So at least one of them sees the other. */
const char *block_cache_get(const BlockTable *table, size_t block, unsigned pin) {
    _Atomic(uintptr_t) *entry = &table->entries[block], *pinned = own_pin(pin);
    uintptr_t seen = atomic_load(entry);

    while (seen && seen != atomic_load_explicit(pinned, memory_order_relaxed)) {
        if (seen & UNUSED_SINCE)
            (void)atomic_compare_exchange_strong(entry, &seen, seen & ~UNUSED_SINCE);
        else
            atomic_store(pinned, seen);
        seen = atomic_load(entry);
    }
    return (const char *)seen;
}

void block_cache_unpin(void) {
    for (unsigned pin = 0; pin < BLOCK_CACHE_PINS; pin++)
        atomic_store(own_pin(pin), 0);
}

/* ---- slabs, with the lock ---- */

static Slab *slab_of(const Frame *frame) {
    return (Slab *)((uintptr_t)frame & ~(uintptr_t)(IO_MEMORY_HUGE_BYTES - 1));
}

static void add_slab(void) {
    Slab *slab = (void *)io_memory_new(IO_MEMORY_HUGE_BYTES);
    for (size_t i = 0; i < SLAB_FRAMES; i++)
        list_push_back(&cache.free, &slab->frames[i].link);
    list_push_back(&cache.slabs, &slab->link);
    cache.slab_count++;
}

/* The last one stays. */
static void free_slab_if_empty(Slab *slab) {
    if (slab->used || cache.slab_count == 1)
        return;
    for (size_t i = 0; i < SLAB_FRAMES; i++)
        list_remove(&slab->frames[i].link);
    list_remove(&slab->link);
    cache.slab_count--;
    io_memory_free((void *)slab, IO_MEMORY_HUGE_BYTES);
}

/* ---- eviction, with the lock ---- */

static Frame *frame_of(const BlockTable *table, size_t block) {
    return (Frame *)(atomic_load(&table->entries[block]) & ~UNUSED_SINCE);
}

static bool is_pinned(const Frame *frame) {
    LIST_FOR_EACH(link, &cache.pins) {
        Pins *pins = CONTAINER_OF(link, Pins, link);
        for (unsigned pin = 0; pin < BLOCK_CACHE_PINS; pin++)
            if (atomic_load(&pins->frames[pin]) == (uintptr_t)frame)
                return true;
    }
    return false;
}

static bool evict(Frame *frame) {
    list_remove(&frame->link);
    list_push_front(&cache.free, &frame->link);
    frame->entry = NULL;
    slab_of(frame)->used--;
    cache.count--;
    return true;
}

static bool try_evict(Frame *frame) {
    atomic_store(frame->entry, 0);
    if (!is_pinned(frame))
        return evict(frame);
    atomic_store(frame->entry, (uintptr_t)frame);
    return false;
}

/* Unless all are pinned. */
static void evict_any(void) {
    for (uint64_t step = 0; cache.count && step < CLOCK_STEPS_MAX + cache.count; step++) {
        Frame *frame = CONTAINER_OF(cache.frames.next, Frame, link);
        const bool is_unused = atomic_fetch_or(frame->entry, UNUSED_SINCE) & UNUSED_SINCE;
        if ((is_unused || step >= CLOCK_STEPS_MAX) && try_evict(frame))
            return;
        list_remove(&frame->link);
        list_push_back(&cache.frames, &frame->link);
    }
}

/* A slab with a pinned block stays, and the next call takes another. */
static void evict_a_slab(void) {
    Slab *slab = CONTAINER_OF(cache.slabs.next, Slab, link);
    list_remove(&slab->link);
    list_push_back(&cache.slabs, &slab->link);
    for (size_t i = 0; i < SLAB_FRAMES; i++)
        if (slab->frames[i].entry && !try_evict(&slab->frames[i]))
            return;
    free_slab_if_empty(slab);
}

/* ---- size ---- */

static uint64_t count_allowed(uint64_t limit, uint64_t size) {
    const uint64_t least = limit / SHARE_MIN, most = limit / SHARE_MAX;
    const uint64_t room = limit / 3 * 2 + cache.slab_count * sizeof(Slab);
    const uint64_t bytes = room > size + least ? room - size : least;
    return (bytes < most ? bytes : most) / sizeof(Frame);
}

uint64_t block_cache_fit_into(uint64_t limit, uint64_t *size) {
    lock_take(&cache.lock);
    const uint64_t slabs_before = cache.slab_count;
    if (cache.memory_bytes)
        limit = cache.memory_bytes;
    cache.count_max = count_allowed(limit, *size);
    const uint64_t slabs_max = cache.count_max / SLAB_FRAMES + 1;
    for (unsigned n = 0; n < SLABS_PER_FIT_MAX && cache.slab_count > slabs_max; n++)
        evict_a_slab();
    const uint64_t slabs = cache.slab_count;
    lock_give(&cache.lock);
    *size = minus_or_zero(*size, (slabs_before - slabs) * IO_MEMORY_HUGE_BYTES);
    return minus_or_zero(slabs * IO_MEMORY_HUGE_BYTES, limit / SHARE_MIN + IO_MEMORY_HUGE_BYTES);
}

void block_cache_fit(void) {
    if (block_cache_bytes() != 0)
        (void)memory_use();
}

void block_cache_set_memory(uint64_t bytes) {
    lock_take(&cache.lock);
    cache.memory_bytes = bytes;
    cache.puts = 0; /* the next one fits the cache */
    lock_give(&cache.lock);
}

uint64_t block_cache_bytes(void) {
    lock_take(&cache.lock);
    const uint64_t count = cache.count;
    lock_give(&cache.lock);
    return count * sizeof(Frame);
}

/* ---- tables ---- */

static Frame *add_frame(_Atomic(uintptr_t) *entry, const char *bytes) {
    if (cache.count >= cache.count_max)
        evict_any();
    if (list_is_empty(&cache.free))
        add_slab();
    Frame *frame = CONTAINER_OF(cache.free.next, Frame, link);
    list_remove(&frame->link);
    memcpy(frame->bytes, bytes, BLOCK_CACHE_BLOCK_BYTES);
    slab_of(frame)->used++;
    frame->entry = entry;
    list_push_back(&cache.frames, &frame->link);
    cache.count++;
    atomic_store(entry, (uintptr_t)frame);
    return frame;
}

const char *block_cache_put(const BlockTable *table, size_t block, unsigned pin,
                            const char *bytes) {
    _Atomic(uintptr_t) *pinned = own_pin(pin);

    lock_take(&cache.lock);
    Frame *frame = frame_of(table, block);
    if (!frame)
        frame = add_frame(&table->entries[block], bytes);
    atomic_store(pinned, (uintptr_t)frame);
    const bool is_fit_due = cache.puts++ % PUTS_PER_FIT == 0;
    lock_give(&cache.lock);
    if (is_fit_due)
        block_cache_fit();
    return frame->bytes;
}

void block_table_init(BlockTable *table, size_t count) {
    *table = (BlockTable){mem_zalloc(count * sizeof *table->entries), count};
}

/* Even an empty entry needs the lock, as try_evict may be about to fill it again. */
static void free_frames(const BlockTable *table, bool (*take)(Frame *frame)) {
    for (size_t block = 0; block < table->count; block++) {
        lock_take(&cache.lock);
        Frame *frame = frame_of(table, block);
        if (frame && take(frame))
            free_slab_if_empty(slab_of(frame));
        lock_give(&cache.lock);
    }
}

void block_table_evict(const BlockTable *table) {
    free_frames(table, try_evict);
}

void block_table_done(BlockTable *table) {
    free_frames(table, evict);
    mem_free((void *)table->entries);
    *table = (BlockTable){0};
}
