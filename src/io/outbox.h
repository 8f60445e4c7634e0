/* Outbox: what a connection has to write, as a queue of pieces. Private to io/.
 *
 * A piece is a view: of a block that the worker lends (encoded bytes), of a Shared (payloads by
 * reference), or of a block that lies in a lane (texts for many, see io/broadcast.h). Blocks are
 * small for a connection with little to say and grow to 64 KiB. A block belongs to the last piece
 * that looks into it; pieces leave in order, so it is free when that one is. */
#pragma once

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#include "base/buf.h"
#include "base/shared.h"
#include "base/slice.h"
#include "io/broadcast.h"

typedef struct OutBlock OutBlock;

enum {
    OUT_BLOCK_SIZES = 3,
    OUT_PARTS_MAX = 128, /* of one writev */

    /* Parts of a Shared up to here are copied: cheaper than counting and an iovec of its own. */
    OUT_COPY_BYTES_MAX = 1024,

    /* Smaller changes of the sum are not worth telling other workers. */
    OUT_PUBLISH_STEP_BYTES = 256 * 1024,
};

struct OutPiece {
    OutPiece *next;
    char *ptr;
    size_t len;
    uint32_t room;   /* free bytes behind ptr + len */
    uint32_t spare;  /* free bytes at the end of block that the next piece may use */
    OutBlock *block; /* owned; a reference when in a lane; NULL when a later piece owns it */
    Shared *shared;  /* a reference, or NULL */
};

/* What many connections are sent. */
typedef struct OutLane {
    OutBlock *block;  /* a reference; NULL = none yet */
    size_t len;       /* used of it */
    const char *last; /* where the one before ended */
} OutLane;

/* Each worker has one pool, with its recycled pieces and blocks, and its sums. */
typedef struct OutPool {
    OutPiece *pieces;
    size_t piece_count;
    OutBlock *blocks[OUT_BLOCK_SIZES];
    size_t block_count[OUT_BLOCK_SIZES];
    OutLane lanes[BROADCAST_LANES];
    Buf scratch;             /* where connections that are closed write to */
    Buf gathered;            /* small pieces in a row, on their way through a codec */
    size_t pending;          /* in all outboxes */
    uint64_t appended;       /* ever */
    atomic_size_t published; /* pending as other threads see it, brought up to date now and then */
} OutPool;

void out_pool_done(OutPool *pool);

/* Afterwards the last piece has room for n. */
void out_add_room(OutPool *pool, Conn *conn, size_t n);
/* Takes a reference of its own. */
void out_add_shared(OutPool *pool, Conn *conn, Shared *shared, Slice part);
/* As broadcast_reserve and broadcast_commit. */
char *out_lane_reserve(OutPool *pool, unsigned lane, size_t n);
Slice out_lane_commit(OutPool *pool, unsigned lane, size_t n);
/* False when it would have to stand behind something else: then it is to be copied. */
bool out_add_broadcast(OutPool *pool, Conn *conn, unsigned lane, Slice text);
/* The first bytes to write; returns how many these are. */
size_t out_parts(const Conn *conn, struct iovec parts[OUT_PARTS_MAX], int *out_count);
/* n bytes were written. */
void out_consume(OutPool *pool, Conn *conn, size_t n);
void out_drop_all(OutPool *pool, Conn *conn);

/* Tells other workers about pending when it has changed by step_bytes, or to 0. */
void out_publish(OutPool *pool, size_t step_bytes);
/* Any thread. */
size_t out_published(const OutPool *pool);
bool out_is_over_limit(void);
void out_set_limit(size_t bytes);
/* Sets it only when it was never set. */
void out_set_default_limit(size_t bytes);
