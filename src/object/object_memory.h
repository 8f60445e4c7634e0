/* The memory that all requests for objects on this server share. A request is fastest with several
 * MiB in flight. While its pool is short it makes do with OBJECT_NARROW_BYTES, so that hundreds of
 * requests fit too, and none waits for another. For any thread. */
#pragma once

#include <stddef.h>
#include <stdint.h>

enum { OBJECT_NARROW_BYTES = 256 * 1024 };
/* A reader without a login asks for no more before it knows the size, so that many fit. */
enum { OBJECT_ANONYMOUS_OPEN_BYTES = 16 * 1024 };

/* Each is short from its size on. They are separate so that stalled readers slow no writer. */
typedef enum ObjectPool {
    POOL_WRITES,              /* chunks that are not stored yet */
    POOL_READS,               /* chunks that are asked for, or wait for their reader */
    POOL_WAITING_PARTS,       /* parts before their turn; then they are not read */
    POOL_DOCUMENTS,           /* XML beyond its narrow size; then such a request is refused */
    POOL_ANONYMOUS_DOCUMENTS, /* the same without a login */
    POOL_REQUESTS,            /* what admitted requests have reserved; then others are refused */
    POOL_ANONYMOUS_REQUESTS,  /* the part of that without a login */
    POOL_CONNECTIONS,         /* those without an admitted request; then the oldest are closed */
    /* Calls in flight, also those of other servers and of requests that have ended. Then new
     * requests are refused, and the large calls of other servers. */
    POOL_CALLS,
    OBJECT_POOLS,
} ObjectPool;

/* Sizes the pools for the memory that the process may use. Until then that counts as unlimited. */
void object_memory_set_limit(uint64_t bytes);
/* What others hold of it does not count for the pools. A sixteenth of the limit always does. */
void object_memory_note_others(uint64_t bytes);
uint64_t object_memory_size(ObjectPool pool);
uint64_t object_memory_taken(ObjectPool pool);

/* These only count. */
void object_memory_take(ObjectPool pool, size_t bytes);
void object_memory_give(ObjectPool pool, size_t bytes);

bool object_memory_is_short(ObjectPool pool);

typedef enum ObjectOverload {
    OVERLOAD_REQUEST,
    OVERLOAD_ANONYMOUS_REQUEST,
    OVERLOAD_PEER_CALL,
    OVERLOAD_CONNECTION,
    OVERLOAD_SLOW_READER,
    OBJECT_OVERLOADS,
} ObjectOverload;

/* Counts something that was refused or closed, and logs each kind at most once in 10 s. */
void object_overload_report(ObjectOverload kind);
uint64_t object_overload_count(ObjectOverload kind);
/* For the label of a metric. */
const char *object_overload_name(ObjectOverload kind);
