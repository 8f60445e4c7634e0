/* ClockStep: the wall clock was ahead, and went back. Whatever was stored meanwhile has times to
 * come; from the first entry with an earlier time on, it counts as stored at that time: its age,
 * its time to live, its message ids, leases and schedules begin there. So nothing stands still
 * until the wrong time has come, and what happens follows from the entries alone.
 *
 * The clock may as well have been right, and be behind now. So a message has its own time again as
 * soon as the clock has reached that. In a replicated stream that takes RECORD_KEEPS_TIMES, as a
 * replica of an older release would differ.
 */
#pragma once

#include "base/buf.h"
#include "jetstream/index/ttl_queue.h"
#include "jetstream/message/stream_read.h"

/* Embedded in StreamParts. */
typedef struct ClockStep {
    uint64_t seq; /* messages up to it with a time behind at_ns count as of then; 0 = none */
    int64_t at_ns;
    bool keeps_times; /* the entry of the step had RECORD_KEEPS_TIMES */
    TtlQueue dues;    /* of these, where they have a time to live, when they are due */
} ClockStep;

/* An entry is applied: before anything expires by its time. */
void clock_step_on_entry(Stream *stream, const Record *record);
/* When a message with that time was stored, as far as is known at now_ns. */
int64_t clock_step_stored_ns(const Stream *stream, uint64_t seq, int64_t time_ns, int64_t now_ns);
/* Messages from before the step may still be there. */
bool clock_step_matters(const Stream *stream);
/* The latest time by which messages may have expired. Where only entries expire them, this server's
 * clock has no part in it: all replicas must see the same steps. */
int64_t clock_step_reached_ns(const Stream *stream);

/* A section of the stream's checkpoint. */
void clock_step_save(Stream *stream, Buf *out);
MUST_CHECK Status clock_step_load(Stream *stream, Slice bytes);
