#include "jetstream/stream/clock_step.h"

#include "base/log.h"
#include "jetstream/index/packed.h"
#include "jetstream/stream/lease_ops.h"
#include "jetstream/stream/stream_parts.h"

int64_t clock_step_stored_ns(const Stream *stream, uint64_t seq, int64_t time_ns, int64_t now_ns) {
    const ClockStep *step = &stream->parts->clock_step;
    bool is_reached = time_ns <= now_ns && (!stream->is_replicated || step->keeps_times);
    return seq <= step->seq && time_ns > step->at_ns && !is_reached ? step->at_ns : time_ns;
}

bool clock_step_matters(const Stream *stream) {
    uint64_t seq = stream->parts->clock_step.seq;
    return seq && seq >= stream->state.first_seq;
}

int64_t clock_step_reached_ns(const Stream *stream) {
    bool is_by_timer = !stream_expires_by_entry(stream) && stream->clock_ns > stream->applied_ns;
    return is_by_timer ? stream->clock_ns : stream->applied_ns;
}

static void find_dues(Stream *stream) {
    const TtlQueue *ttls = &stream->parts->expiry.ttls;
    ClockStep *step = &stream->parts->clock_step;
    ttl_queue_done(&step->dues);
    for (size_t i = 0; i < ttls->len; i++) {
        TtlDue due = ttls->heap[i];
        const MsgSlot *slot = msg_index_get(stream->index, due.seq);
        if (!slot || !(slot->size & MSG_HAS_TTL) ||
            map64_get(&stream->parts->expiry.given, due.seq))
            continue;
        int64_t stored_ns = clock_step_stored_ns(stream, due.seq, slot->time_ns, step->at_ns);
        if (stored_ns != slot->time_ns)
            ttl_queue_push(&step->dues, due.due_ns - (slot->time_ns - stored_ns), due.seq);
    }
}

/* What was given since the clock was ahead is due later than the wrong time. */
static void set_refreshed(Stream *stream, int64_t back_ns) {
    uint64_t seq;
    void *given;
    for (size_t at = 0; map64_next(&stream->parts->expiry.given, &at, &seq, &given);) {
        int64_t due_ns = (int64_t)(intptr_t)given;
        if (due_ns == INT64_MAX || due_ns <= stream->applied_ns)
            continue;
        map64_put(&stream->parts->expiry.given, seq, (void *)(intptr_t)(due_ns - back_ns));
        ttl_queue_push(&stream->parts->expiry.ttls, due_ns - back_ns, seq);
    }
}

void clock_step_on_entry(Stream *stream, const Record *record) {
    StreamParts *parts = stream->parts;
    ClockStep *step = &parts->clock_step;
    int64_t time_ns = record->time_ns, back_ns = stream->applied_ns - time_ns;
    if (__builtin_expect(back_ns <= CLOCK_STEP_NS_MIN, 1)) {
        if (back_ns < 0)
            stream->applied_ns = time_ns;
        return;
    }
    LOG_WARNING("clock was ahead and was set back",
                "account=%.*s stream=%.*s seconds=%lld "
                "next=\"messages from the future count as stored now\"",
                SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
                (long long)(back_ns / 1000000000));
    step->seq = stream->state.last_seq;
    step->at_ns = time_ns;
    step->keeps_times = record->type == RECORD_EXPIRE && record->flags & RECORD_KEEPS_TIMES;
    set_refreshed(stream, back_ns);
    find_dues(stream);
    dup_window_set_back(&parts->duplicates, time_ns);
    consumer_set_on_clock_back(stream->consumers, stream->applied_ns, time_ns);
    if (stream->serving != stream->consumers)
        consumer_set_on_clock_back(stream->serving, stream->applied_ns, time_ns);
    if (stream->leases)
        stream->js->leases->set_back(stream, time_ns);
    if (parts->schedules)
        schedules_set_back(stream, stream->applied_ns, time_ns);
    stream->applied_ns = time_ns;
    /* Else the stream's start would log the wrong time once more, and expire messages by it. */
    if (!stream->is_started)
        stream->clock_ns = time_ns;
    parts->expiry.due_ns = INT64_MAX; /* the timer is set anew */
}

void clock_step_save(Stream *stream, Buf *out) {
    const ClockStep *step = &stream->parts->clock_step;
    if (!clock_step_matters(stream))
        return;
    packed_write_u64(out, step->seq);
    packed_write_i64(out, step->at_ns);
    if (step->keeps_times)
        packed_write_u64(out, RECORD_KEEPS_TIMES);
}

Status clock_step_load(Stream *stream, Slice bytes) {
    ClockStep *step = &stream->parts->clock_step;
    uint64_t flags = 0;
    if (!packed_read_u64(&bytes, &step->seq) || !packed_read_i64(&bytes, &step->at_ns) ||
        (bytes.len && !packed_read_u64(&bytes, &flags)))
        return ERR_CORRUPT;
    step->keeps_times = flags & RECORD_KEEPS_TIMES;
    find_dues(stream);
    return OK;
}
