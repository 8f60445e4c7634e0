/* IoPool: memory for long unbuffered reads, in huge pages: the system looks up and maps one instead
 * of hundreds for each transfer. It is given out as Shared and comes back by itself when the last
 * reference goes, on whatever thread. A pool belongs to one thread. */
#pragma once

#include "base/shared.h"

typedef struct IoPool IoPool;

enum { IO_POOL_PIECE_BYTES = 1024 * 1024, IO_POOL_PIECES = 12 };

/* Takes no memory before the first piece is asked for. */
IoPool *io_pool_new(void);
/* NULL-safe. What was given out stays valid. */
void io_pool_free(IoPool *pool);

/* IO_POOL_PIECE_BYTES at *out_at, aligned to pages, valid as long as the result is referred to.
 * NULL: pool is NULL, all are in use, or memory is out. */
Shared *io_pool_take(IoPool *pool, char **out_at);
