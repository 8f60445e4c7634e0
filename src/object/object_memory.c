#include "object/object_memory.h"

#include "base/arith.h"
#include "base/log.h"
#include "io/atomic_count.h"
#include "io/clock.h"

enum { REPORT_INTERVAL_S = 10 };

static const struct {
    uint64_t divisor;   /* of the limit */
    uint64_t bytes_max; /* 0: none */
} SIZES[OBJECT_POOLS] = {
    [POOL_WRITES] = {64, 32 << 20},
    [POOL_READS] = {64, 32 << 20},
    [POOL_WAITING_PARTS] = {24, 80 << 20},
    [POOL_DOCUMENTS] = {8, 32 << 20},
    [POOL_ANONYMOUS_DOCUMENTS] = {16, 16 << 20},
    [POOL_REQUESTS] = {3, 0},
    [POOL_ANONYMOUS_REQUESTS] = {6, 0},
    [POOL_CONNECTIONS] = {8, 0},
    [POOL_CALLS] = {4, 0},
};

static const struct {
    const char *name, *event;
} OVERLOADS[OBJECT_OVERLOADS] = {
    [OVERLOAD_REQUEST] =
        {"request",
         "S3 requests get SlowDown for lack of memory; send fewer at once, or add memory:"},
    [OVERLOAD_ANONYMOUS_REQUEST] = {"unsigned_request",
                                    "S3 requests without a login get SlowDown, as their share of "
                                    "memory or connections is in use:"},
    [OVERLOAD_PEER_CALL] =
        {"peer_request",
         "S3 transfers through other servers are refused for lack of memory on this one:"},
    [OVERLOAD_CONNECTION] =
        {"connection",
         "S3 connections that are idle or have not logged in are closed for lack of memory:"},
    [OVERLOAD_SLOW_READER] = {"slow_reader",
                              "S3 responses are cut off because their clients do not read them:"},
};

static AtomicCount limit = {UINT64_MAX}, of_others, taken[OBJECT_POOLS];
static AtomicCount overloads[OBJECT_OVERLOADS], reported_interval[OBJECT_OVERLOADS];

void object_memory_set_limit(uint64_t bytes) {
    atomic_count_set(&limit, bytes);
}

void object_memory_note_others(uint64_t bytes) {
    atomic_count_set(&of_others, bytes);
}

uint64_t object_memory_size(ObjectPool pool) {
    const uint64_t all = atomic_count_get(&limit);
    const uint64_t left = all / 16 + minus_or_zero(all - all / 16, atomic_count_get(&of_others));

    return least_nonzero(left / SIZES[pool].divisor, SIZES[pool].bytes_max);
}

uint64_t object_memory_taken(ObjectPool pool) {
    return atomic_count_get(&taken[pool]);
}

void object_memory_take(ObjectPool pool, size_t bytes) {
    if (bytes)
        atomic_count_add(&taken[pool], bytes);
}

void object_memory_give(ObjectPool pool, size_t bytes) {
    if (bytes)
        atomic_count_sub(&taken[pool], bytes);
}

bool object_memory_is_short(ObjectPool pool) {
    return object_memory_taken(pool) >= object_memory_size(pool);
}

void object_overload_report(ObjectOverload kind) {
    const uint64_t total = atomic_count_add(&overloads[kind], 1);
    if (atomic_count_raise(&reported_interval[kind],
                           1 + clock_mono_ns() / NS_PER_S / REPORT_INTERVAL_S))
        LOG_WARNING(OVERLOADS[kind].event, "total=%llu server_memory_mib=%llu",
                    (unsigned long long)total,
                    (unsigned long long)(atomic_count_get(&limit) >> 20));
}

uint64_t object_overload_count(ObjectOverload kind) {
    return atomic_count_get(&overloads[kind]);
}

const char *object_overload_name(ObjectOverload kind) {
    return OVERLOADS[kind].name;
}
