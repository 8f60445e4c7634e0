/* StreamCursor: reads a stream's messages in order, as they were when it was opened, while the
 * stream goes on. A message that is removed before the cursor has passed it stays readable, for 48
 * bytes of memory. */
#pragma once

#include "stream/message/removed_msgs.h"

typedef struct StreamCursor {
    RemovalWatch removals; /* in Stream.watches, which holds nothing else */
    Stream *stream;
    Task *wake;
    uint64_t at, upto; /* the next sequence to be read, and the last */
    RemovedMsgs removed;
    size_t removed_max;
    bool is_overrun; /* more were removed: the cursor misses messages */
    Wait wait;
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
