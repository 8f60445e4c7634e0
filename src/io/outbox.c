#include "io/outbox.h"

#include "base/assert.h"
#include "base/mem.h"
#include "io/conn.h"
#include "io/memory_share.h"

enum {
    PIECES_KEPT_MAX = 4096,
    CLASS_NONE = OUT_BLOCK_SIZES, /* made to measure, not recycled */
    SPARE_BYTES_MIN = 64,         /* less at the end of a block is not worth a piece */
};

struct OutBlock {
    OutBlock *next;
    uint32_t size_class;
    uint32_t cap;
    uint32_t refs; /* in a lane: those of its pieces, and of the lane; else 0 */
    char bytes[];
};

static const struct {
    uint32_t cap;
    uint32_t kept_max;
} CLASSES[OUT_BLOCK_SIZES] = {
    {2 * 1024 - sizeof(OutBlock), 512},
    {16 * 1024 - sizeof(OutBlock), 32},
    {64 * 1024 - sizeof(OutBlock), 16},
};

static atomic_size_t process_pending;
static atomic_size_t process_limit; /* 0 = not set yet */

static OutBlock *block_get(OutPool *pool, uint32_t size_class, size_t n) {
    OutBlock *block;
    if (size_class < CLASS_NONE) {
        block = pool->blocks[size_class];
        if (block) {
            pool->blocks[size_class] = block->next;
            pool->block_count[size_class]--;
            return block;
        }
        n = CLASSES[size_class].cap;
    }
    ASSERT(n <= UINT32_MAX);
    block = mem_alloc(sizeof *block + n);
    block->size_class = size_class;
    block->refs = 0;
    block->cap = (uint32_t)n;
    return block;
}

static void block_put(OutPool *pool, OutBlock *block) {
    uint32_t size_class = block->size_class;
    if (size_class == CLASS_NONE || pool->block_count[size_class] >= CLASSES[size_class].kept_max) {
        mem_free(block);
        return;
    }
    block->next = pool->blocks[size_class];
    pool->blocks[size_class] = block;
    pool->block_count[size_class]++;
}

/* Owned, or a reference. */
static void block_release(OutPool *pool, OutBlock *block) {
    if (block->refs <= 1) {
        block->refs = 0;
        block_put(pool, block);
    } else {
        block->refs--;
    }
}

static OutPiece *piece_get(OutPool *pool) {
    OutPiece *piece = pool->pieces;
    if (piece) {
        pool->pieces = piece->next;
        pool->piece_count--;
    } else {
        piece = mem_alloc(sizeof *piece);
    }
    *piece = (OutPiece){0};
    return piece;
}

static void piece_put(OutPool *pool, OutPiece *piece) {
    if (piece->block)
        block_release(pool, piece->block);
    shared_unref(piece->shared);
    if (pool->piece_count >= PIECES_KEPT_MAX) {
        mem_free(piece);
        return;
    }
    piece->next = pool->pieces;
    pool->pieces = piece;
    pool->piece_count++;
}

static void push(Conn *conn, OutPiece *piece) {
    if (conn->out_last)
        conn->out_last->next = piece;
    else
        conn->out_first = piece;
    conn->out_last = piece;
}

/* The more is pending, the larger the next block. */
static uint32_t class_for(const Conn *conn, size_t n) {
    uint32_t size_class = conn->pending_bytes < 2 * 1024    ? 0
                          : conn->pending_bytes < 32 * 1024 ? 1
                                                            : 2;
    while (size_class < CLASS_NONE && CLASSES[size_class].cap < n)
        size_class++;
    return size_class;
}

/* Lets piece go on behind what last has used of its block. */
static void take_spare(OutPiece *piece, OutPiece *last) {
    uint32_t spare = last->shared ? last->spare : last->room;
    piece->block = last->block;
    piece->spare = spare;
    last->block = NULL;
    last->room = last->spare = 0;
}

void out_add_room(OutPool *pool, Conn *conn, size_t n) {
    OutPiece *last = conn->out_last;
    if (last && last->shared == NULL && last->room >= n)
        return;

    OutPiece *piece;
    if (last && last->shared && last->spare >= n) {
        piece = piece_get(pool);
        take_spare(piece, last);
        piece->ptr = piece->block->bytes + piece->block->cap - piece->spare;
        piece->room = piece->spare;
        push(conn, piece);
        return;
    }
    OutBlock *block = block_get(pool, class_for(conn, n), n);
    if (last && last->block && last->len == 0 && last->ptr == last->block->bytes) {
        block_put(pool, last->block); /* reserved before, and nothing was written */
        piece = last;
    } else {
        piece = piece_get(pool);
        push(conn, piece);
    }
    piece->block = block;
    piece->ptr = block->bytes;
    piece->room = block->cap;
}

void out_add_shared(OutPool *pool, Conn *conn, Shared *shared, Slice part) {
    OutPiece *last = conn->out_last;
    OutPiece *piece = piece_get(pool);
    if (last && last->block && (last->shared ? last->spare : last->room) >= SPARE_BYTES_MIN)
        take_spare(piece, last);
    if (last)
        last->room = 0;
    piece->shared = shared_ref(shared);
    piece->ptr = (char *)part.ptr;
    piece->len = part.len;
    push(conn, piece);
}

char *out_lane_reserve(OutPool *pool, unsigned lane, size_t n) {
    OutLane *to = &pool->lanes[lane];
    ASSERT(n <= BROADCAST_BYTES_MAX);
    if (to->block && to->block->refs == 1)
        to->len = 0; /* nobody looks into it any more */
    if (to->block == NULL || to->block->cap - to->len < n) {
        if (to->block) {
            to->last = to->block->bytes + to->len;
            block_release(pool, to->block);
        }
        to->block = block_get(pool, OUT_BLOCK_SIZES - 1, 0);
        to->block->refs = 1;
        to->len = 0;
    }
    return to->block->bytes + to->len;
}

Slice out_lane_commit(OutPool *pool, unsigned lane, size_t n) {
    OutLane *to = &pool->lanes[lane];
    ASSERT(n <= to->block->cap - to->len);
    to->len += n;
    return slice_from(to->block->bytes + to->len - n, n);
}

/* The last piece goes on, or there is a new one for the next block. So an outbox holds at most
 * two blocks that it uses little of. */
bool out_add_broadcast(OutPool *pool, Conn *conn, unsigned lane, Slice text) {
    const OutLane *from = &pool->lanes[lane];
    OutPiece *last = conn->out_last;
    if (last) {
        const char *end = last->ptr + last->len;
        if (last->block == from->block && end == text.ptr) {
            last->len += text.len;
            return true;
        }
        if (text.ptr != from->block->bytes || end != from->last)
            return false;
    }
    OutPiece *piece = piece_get(pool);
    piece->block = from->block;
    piece->block->refs++;
    piece->ptr = (char *)text.ptr;
    piece->len = text.len;
    push(conn, piece);
    return true;
}

/* A socket whose peer reads meanwhile takes any amount in one call, however long that lasts. */
enum { WRITE_BYTES_MAX = 2 * 1024 * 1024 };

size_t out_parts(const Conn *conn, struct iovec parts[OUT_PARTS_MAX], int *out_count) {
    size_t bytes = 0;
    int count = 0;
    for (OutPiece *piece = conn->out_first; piece && count < OUT_PARTS_MAX; piece = piece->next) {
        if (piece->len == 0)
            continue;
        size_t len = piece->len < WRITE_BYTES_MAX - bytes ? piece->len : WRITE_BYTES_MAX - bytes;
        parts[count++] = (struct iovec){piece->ptr, len};
        bytes += len;
        if (bytes == WRITE_BYTES_MAX)
            break;
    }
    *out_count = count;
    return bytes;
}

void out_consume(OutPool *pool, Conn *conn, size_t n) {
    ASSERT(n <= conn->pending_bytes);
    conn->pending_bytes -= n;
    pool->pending -= n;
    while (conn->out_first) {
        OutPiece *piece = conn->out_first;
        if (n < piece->len) {
            piece->ptr += n;
            piece->len -= n;
            return;
        }
        n -= piece->len;
        conn->out_first = piece->next;
        piece_put(pool, piece);
        if (n == 0 && conn->pending_bytes != 0)
            return;
    }
    ASSERT(n == 0);
    conn->out_last = NULL;
}

void out_drop_all(OutPool *pool, Conn *conn) {
    out_consume(pool, conn, conn->pending_bytes);
}

void out_pool_done(OutPool *pool) {
    for (size_t i = 0; i < BROADCAST_LANES; i++) {
        if (pool->lanes[i].block)
            block_release(pool, pool->lanes[i].block);
        pool->lanes[i] = (OutLane){0};
    }
    for (OutPiece *piece = pool->pieces, *next; piece; piece = next) {
        next = piece->next;
        mem_free(piece);
    }
    for (size_t i = 0; i < OUT_BLOCK_SIZES; i++)
        for (OutBlock *block = pool->blocks[i], *next; block; block = next) {
            next = block->next;
            mem_free(block);
        }
    buf_done(&pool->scratch);
    buf_done(&pool->gathered);
    pool->pending = 0;
    out_publish(pool, 1);
    pool->pieces = NULL;
    for (size_t i = 0; i < OUT_BLOCK_SIZES; i++)
        pool->blocks[i] = NULL;
}

void out_publish(OutPool *pool, size_t step_bytes) {
    size_t known = out_published(pool);
    size_t change = pool->pending > known ? pool->pending - known : known - pool->pending;
    if (change == 0 || (change < step_bytes && pool->pending != 0))
        return;
    (void)atomic_fetch_add_explicit(&process_pending, pool->pending - known, memory_order_relaxed);
    atomic_store_explicit(&pool->published, pool->pending, memory_order_relaxed);
}

size_t out_published(const OutPool *pool) {
    return atomic_load_explicit(&pool->published, memory_order_relaxed);
}

size_t conn_pending_of_process(void) {
    return atomic_load_explicit(&process_pending, memory_order_relaxed);
}

/* A payload that many outboxes share counts for each, so the sum alone says little. */
bool out_is_over_limit(void) {
    size_t limit = atomic_load_explicit(&process_limit, memory_order_relaxed);
    size_t pending = atomic_load_explicit(&process_pending, memory_order_relaxed);
    if (limit == 0 || pending <= limit / 4)
        return false;
    const uint64_t free_bytes = memory_free();
    if (pending > limit)
        return free_bytes == UINT64_MAX || free_bytes / 2 < limit;
    return free_bytes < pending;
}

void out_set_limit(size_t bytes) {
    atomic_store_explicit(&process_limit, bytes, memory_order_relaxed);
}

void out_set_default_limit(size_t bytes) {
    size_t unset = 0;
    (void)atomic_compare_exchange_strong(&process_limit, &unset, bytes);
}
