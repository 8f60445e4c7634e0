/* SnapshotReader: makes the plain bytes of a stream's archive (proto/archive.h), piece by piece. */
#pragma once

#include "io/timer.h"
#include "stream/consumer/consumer_archiving.h"
#include "stream/write/stream_cursor.h"

typedef struct SnapshotReader {
    StreamCursor cursor;
    ConsumerArchiving consumers;
    Timer read_again;
    unsigned failed_reads;           /* of the next message */
    Buf plain;                       /* the caller takes from it */
    uint64_t damaged, first_damaged; /* messages that are left out; the sequence of the first */
    int64_t start_ns;
    /* It sees each message that is appended. The caller may set it. */
    void (*on_message)(struct SnapshotReader *reader, const StoredMsg *msg);
} SnapshotReader;

/* Appends the state and the first consumers to plain. */
void snapshot_reader_init(SnapshotReader *reader, Stream *stream, Task *wake, bool has_consumers);
void snapshot_reader_done(SnapshotReader *reader);
/* Appends the next consumers, or else the next message. ERR_NOT_FOUND: that was all; ERR_AGAIN:
 * wake runs when it came. */
MUST_CHECK Status snapshot_read_next(SnapshotReader *reader);
