/* ChunkWalk: reads a range of an object's bytes from its chunks, on any replica.
 *
 * The stream's index says how long each chunk is, so the walk reads only what is wanted, and
 * earlier chunks that have headers. A stream remembers where long seeks have led, so the ranges of
 * one download do not each start at the first chunk. */
#pragma once

#include "base/buf.h"
#include "stream/message/stream_read.h"

enum { CHUNK_PREFETCHES_MAX = 3 };

/* Valid on every replica that has last_seq. */
typedef struct ChunkCursor {
    /* The object has count chunks up to last_seq. Chunks can only go, so the count tells whether
     * they are still the same. */
    uint64_t last_seq, count;
    uint64_t seq, offset; /* a chunk (0: there are no more), and its first byte */
} ChunkCursor;

typedef enum WalkEnd {
    WALK_DONE,
    WALK_PAUSED,   /* by take, or the turn has had its share: run it again later */
    WALK_FETCHING, /* run it again when the wait has ended */
    WALK_CHANGED,  /* chunks have gone, or they end before the range does */
    WALK_DAMAGED,
} WalkEnd;

/* Embedded. Zeroed, it is fit for chunk_walk_done. */
typedef struct ChunkWalk ChunkWalk;
struct ChunkWalk {
    Stream *stream;
    /* The caller may set these three between runs. The cursor must not be beyond offset. */
    ChunkCursor cursor;
    uint64_t offset, left; /* the next byte that is wanted, and how many are */
    /* Private. */
    Buf subject;
    unsigned fetches, skipped;
    Wait prefetches[CHUNK_PREFETCHES_MAX];
};

/* Gets the bytes at walk->offset, which lie in owner. False: pause. */
typedef bool ChunkTake(ChunkWalk *walk, Slice bytes, Shared *owner);

/* The cursor is at the first of the chunks that nuid has now. bucket: as the subjects name it. */
void chunk_walk_init(ChunkWalk *walk, Stream *stream, Slice bucket, Slice nuid, uint64_t offset,
                     uint64_t length);
void chunk_walk_done(ChunkWalk *walk);
/* wait: for stream_fetch. */
WalkEnd chunk_walk_run(ChunkWalk *walk, ChunkTake *take, Wait *wait);
