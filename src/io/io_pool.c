#include "io/io_pool.h"

#include "base/mem.h"
#include "io/io_memory.h"

struct IoPool {
    char *first;                    /* of the pieces; NULL = no memory yet */
    Shared *pieces[IO_POOL_PIECES]; /* each holds the memory of all */
    unsigned next;                  /* to look at: the one that was given out longest ago */
};

IoPool *io_pool_new(void) {
    return mem_zalloc(sizeof(IoPool));
}

void io_pool_free(IoPool *pool) {
    if (pool == NULL)
        return;
    for (unsigned i = 0; i < IO_POOL_PIECES; i++)
        shared_unref(pool->pieces[i]);
    mem_free(pool);
}

static bool get_memory(IoPool *pool) {
    const size_t len = (size_t)IO_POOL_PIECES * IO_POOL_PIECE_BYTES;
    Shared *memory = shared_try_new(len + IO_MEMORY_HUGE_BYTES);
    if (memory == NULL)
        return false;
    pool->first = io_memory_prefer_huge(shared_bytes(memory), len);
    for (unsigned i = 0; i < IO_POOL_PIECES; i++)
        pool->pieces[i] = shared_new_over(0, shared_ref(memory));
    shared_unref(memory);
    return true;
}

Shared *io_pool_take(IoPool *pool, char **out_at) {
    if (pool == NULL || (pool->first == NULL && !get_memory(pool)))
        return NULL;
    for (unsigned tries = 0; tries < IO_POOL_PIECES; tries++) {
        unsigned i = pool->next++ % IO_POOL_PIECES;
        if (shared_is_held_once(pool->pieces[i])) {
            *out_at = pool->first + (size_t)i * IO_POOL_PIECE_BYTES;
            return shared_ref(pool->pieces[i]);
        }
    }
    return NULL;
}
