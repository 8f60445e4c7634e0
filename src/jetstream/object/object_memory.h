/* The memory that all requests for objects on this server share. A request is fastest with several
 * MiB in flight. While its pool is short it makes do with OBJECT_NARROW_BYTES, so that hundreds of
 * requests fit too, and none waits for another. For any thread. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

enum { OBJECT_NARROW_BYTES = 256 * 1024 };

/* Each is short from its size on. They are separate so that stalled readers slow no writer. */
typedef enum ObjectPool {
    POOL_WRITES,        /* 32 MiB of chunks that are not stored yet */
    POOL_READS,         /* 32 MiB of chunks that are asked for, or wait for their reader */
    POOL_WAITING_PARTS, /* 80 MiB of parts before their turn; then they are not read */
    POOL_DOCUMENTS,     /* 32 MiB of XML beyond its narrow size; then such a request is refused */
    OBJECT_POOLS,
} ObjectPool;

/* These only count. */
void object_memory_take(ObjectPool pool, size_t bytes);
void object_memory_give(ObjectPool pool, size_t bytes);

bool object_memory_is_short(ObjectPool pool);
