/* ClockStep: the wall clock was ahead, and went back. Whatever was stored meanwhile has times to
 * come; from the first entry with an earlier time on, it counts as stored at that time: its age,
 * its time to live, its message ids, leases and schedules begin there. So nothing stands still
 * until the wrong time has come, and what happens follows from the entries alone.
 *
 * The clock may as well have been right, and be behind now. So a message has its own time again as
 * soon as the clock has reached that. In a replicated stream that takes RECORD_KEEPS_TIMES, as a
 * replica of an older release would differ.
 *
 * A touch has no time of its own, so a step moves its due back by as much as the clock went. With
 * RECORD_KEEPS_TOUCHES that is undone when an entry reaches the time at which the step began, and
 * so is what the step did to leases.
 */
#pragma once

#include "base/buf.h"
#include "base/map.h"
#include "stream/index/ttl_queue.h"
#include "stream/message/stream_read.h"

/* Record.flags of RECORD_EXPIRE, from CAPACITY_LEVEL on. */
enum { RECORD_KEEPS_TOUCHES = 0x20 };

/* A further step back makes the oldest one final. */
enum { TOUCH_SHIFTS_MAX = 8 };

/* A step that has moved the dues of touched messages or leases, and may yet be undone. */
typedef struct TouchShift {
    int64_t from_ns, back_ns;
    Map64 seqs; /* a set, never empty; a message leaves it when it is removed or touched again */
} TouchShift;

/* Embedded in StreamParts. */
typedef struct ClockStep {
    uint64_t seq; /* messages up to it with a time behind at_ns count as of then; 0 = none */
    int64_t at_ns;
    bool keeps_times;   /* the entry of the step had RECORD_KEEPS_TIMES */
    TtlQueue dues;      /* of these, where they have a time to live, when they are due */
    TouchShift *shifts; /* the oldest first, so from_ns falls */
    size_t shift_count;
} ClockStep;

/* For when no message is left. */
void clock_step_forget_all(ClockStep *step);
/* The due that a touch or a lease gave the message holds no longer. */
void clock_step_forget_touch(ClockStep *step, uint64_t seq);
/* What the given due of a message will be once an entry of now_ns is applied. */
int64_t clock_step_given_ns(const Stream *stream, uint64_t seq, int64_t given_ns, int64_t now_ns);

/* An entry is applied: before anything expires by its time. */
void clock_step_on_entry(Stream *stream, const Record *record);
/* When a message with that time was stored, as far as is known at now_ns. */
int64_t clock_step_stored_ns(const Stream *stream, uint64_t seq, int64_t time_ns, int64_t now_ns);
/* Messages from before the step may still be there. */
bool clock_step_matters(const Stream *stream);
/* The latest time by which messages may have expired. Where only entries expire them, this server's
 * clock has no part in it: all replicas must see the same steps. */
int64_t clock_step_reached_ns(const Stream *stream);

/* Sections of the stream's checkpoint. The shifts are loaded after the given dues and leases. */
void clock_step_save(Stream *stream, Buf *out);
MUST_CHECK Status clock_step_load(Stream *stream, Slice bytes);
void clock_step_save_shifts(Stream *stream, Buf *out);
MUST_CHECK Status clock_step_load_shifts(Stream *stream, Slice bytes);
