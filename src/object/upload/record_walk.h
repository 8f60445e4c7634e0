/* RecordWalk: reads a list of messages of a stream in short turns, from the disk if need be. */
#pragma once

#include "stream/message/stream_read.h"

/* Embedded. Zeroed, it is fit for record_walk_done. */
typedef struct RecordWalk RecordWalk;
struct RecordWalk {
    /* msg NULL: it is damaged. One that has gone meanwhile is left out. */
    void (*take)(RecordWalk *walk, uint64_t seq, const StoredMsg *msg);
    /* Last, and it may free the walk. ERR_IO: the disk fails. ERR_NOT_FOUND: the stream goes. */
    void (*end)(RecordWalk *walk, Status status);
    /* Private. */
    Stream *stream;
    uint64_t *seqs;
    size_t len, at;
    Wait wait;
};

/* take and end are set, and may be called at once. Takes seqs, which is from mem_alloc. */
void record_walk_begin(RecordWalk *walk, Stream *stream, uint64_t *seqs, size_t len);
void record_walk_done(RecordWalk *walk);
