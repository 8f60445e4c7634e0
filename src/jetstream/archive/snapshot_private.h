/* What snapshot*.c share. */
#pragma once

#include "io/timer.h"
#include "jetstream/archive/snapshot.h"
#include "jetstream/call/call.h"
#include "jetstream/consumer/consumer_archiving.h"
#include "jetstream/stream/stream_cursor.h"
#include "jetstream/stream/stream_write.h"

struct Snapshot {
    StreamCursor cursor;
    ConsumerArchiving consumers;
    Stream *stream;
    Port port;
    Sub *ack_sub;
    InterestWatch watch;
    Timer timer;
    Timer read_again;
    unsigned failed_reads; /* of the next message */
    Task task;
    Buf deliver, ack_prefix; /* "$JS.SNAPSHOT.ACK.<stream>.<nuid>." */
    size_t chunk_bytes, window_bytes;
    size_t in_flight; /* bytes */
    uint64_t chunks;
    bool is_started, is_written;
    Buf plain, packed;               /* before and after S2 */
    size_t plain_at, packed_at;      /* where the bytes begin that are not packed, not sent yet */
    uint64_t damaged, first_damaged; /* messages that are left out; the sequence of the first */
    int64_t start_ns;
    Buf client; /* who asked, a JSON object */
};

/* snapshot_read.c */
/* Appends the next consumers to plain, or else the next message. ERR_NOT_FOUND: that was all;
 * ERR_AGAIN: task runs when it came. */
MUST_CHECK Status snapshot_read_next(Snapshot *snapshot);
/* Appends the state and the first consumers. */
void snapshot_write_start(Snapshot *snapshot, bool has_consumers);
