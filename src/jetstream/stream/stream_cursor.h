/* StreamCursor: reads a stream's messages in order, as they were when it was opened, while the
 * stream goes on. A message that is removed before the cursor has passed it stays readable, for 48
 * bytes of memory. */
#pragma once

#include "base/vec.h"
#include "jetstream/message/blob_read.h"
#include "jetstream/message/messages.h"

typedef struct RemovedMsg {
    uint64_t seq;
    uint64_t place; /* or, with MSG_IN_HEAP, a Shared that is held */
    int64_t time_ns;
    uint32_t bytes; /* of the record */
    BlobUse use;    /* blob NULL: it has none */
} RemovedMsg;

typedef struct StreamCursor {
    RemovalWatch removals; /* in Stream.watches, which holds nothing else */
    Stream *stream;
    Task *wake;
    uint64_t at, upto;       /* the next sequence to be read, and the last */
    VEC(RemovedMsg) removed; /* a heap, the lowest sequence first */
    size_t removed_max;
    bool is_overrun; /* more were removed: the cursor misses messages */
    Wait wait;
    struct RemovedFetch *fetch;
    Status fetch_status; /* of the last one: the next read returns a failure */
} StreamCursor;

/* wake runs after a read returned ERR_AGAIN. */
void stream_cursor_init(StreamCursor *cursor, Stream *stream, Task *wake, size_t removed_max);
void stream_cursor_done(StreamCursor *cursor);

/* The next message; 0: there is none. */
uint64_t stream_cursor_next(const StreamCursor *cursor);
/* Reads that one, as stream_read does. */
MUST_CHECK Status stream_cursor_read(StreamCursor *cursor, uint64_t seq, StoredMsg *out_msg);
/* Goes on behind seq. */
void stream_cursor_pass(StreamCursor *cursor, uint64_t seq);
