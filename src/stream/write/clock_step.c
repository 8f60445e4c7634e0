#include "stream/write/clock_step.h"

#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "stream/index/packed.h"
#include "stream/message/derived_markers.h"
#include "stream/write/lease_ops.h"
#include "stream/write/stream_parts.h"

enum { SHIFTS_VERSION = 1 };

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

static void add_due(Stream *stream, uint64_t seq, int64_t due_ns) {
    ClockStep *step = &stream->parts->clock_step;
    const MsgSlot *slot = msg_index_get(stream->index, seq);
    if (!slot || !(slot->size & MSG_HAS_TTL) || map64_get(&stream->parts->expiry.given, seq))
        return;
    int64_t stored_ns = clock_step_stored_ns(stream, seq, slot->time_ns, step->at_ns);
    if (stored_ns != slot->time_ns)
        ttl_queue_push(&step->dues, due_ns - (slot->time_ns - stored_ns), seq);
}

static void find_dues(Stream *stream) {
    const TtlQueue *ttls = &stream->parts->expiry.ttls;
    ttl_queue_done(&stream->parts->clock_step.dues);
    for (size_t i = 0; i < ttls->len; i++)
        for (uint64_t seq = ttls->heap[i].seq; seq; seq = marker_run_next(stream, seq))
            add_due(stream, seq, ttls->heap[i].due_ns);
}

static void remove_shift(ClockStep *step, size_t i) {
    map64_done(&step->shifts[i].seqs);
    step->shift_count--;
    memmove(&step->shifts[i], &step->shifts[i + 1], (step->shift_count - i) * sizeof *step->shifts);
    if (!step->shift_count) {
        mem_free(step->shifts);
        step->shifts = NULL;
    }
}

/* Takes shift. */
static void add_shift(ClockStep *step, TouchShift shift) {
    if (!shift.seqs.len)
        return;
    if (step->shift_count == TOUCH_SHIFTS_MAX)
        remove_shift(step, 0);
    if (!step->shifts)
        step->shifts = mem_alloc(TOUCH_SHIFTS_MAX * sizeof *step->shifts);
    step->shifts[step->shift_count++] = shift;
}

void clock_step_forget_all(ClockStep *step) {
    ttl_queue_done(&step->dues);
    while (step->shift_count)
        remove_shift(step, step->shift_count - 1);
}

void clock_step_forget_touch(ClockStep *step, uint64_t seq) {
    for (size_t i = step->shift_count; i-- > 0;)
        if (map64_remove(&step->shifts[i].seqs, seq) && !step->shifts[i].seqs.len)
            remove_shift(step, i);
}

void clock_step_forget_lease(Stream *stream, uint64_t seq) {
    clock_step_forget_touch(&stream->parts->clock_step, seq);
}

/* INT64_MAX would mean that the message never expires. */
static int64_t unshifted(const TouchShift *shift, int64_t due_ns) {
    return due_ns < INT64_MAX - shift->back_ns ? due_ns + shift->back_ns : INT64_MAX - 1;
}

int64_t clock_step_given_ns(const Stream *stream, uint64_t seq, int64_t given_ns, int64_t now_ns) {
    const ClockStep *step = &stream->parts->clock_step;
    for (size_t i = step->shift_count; i-- > 0 && step->shifts[i].from_ns <= now_ns;)
        if (map64_get(&step->shifts[i].seqs, seq))
            given_ns = unshifted(&step->shifts[i], given_ns);
    return given_ns;
}

static void move_due(Stream *stream, uint64_t seq, int64_t due_ns) {
    map64_put(&stream->parts->expiry.given, seq, (void *)(intptr_t)due_ns);
    ttl_queue_push(&stream->parts->expiry.ttls, due_ns, seq);
}

/* What was given since the clock was ahead is due later than the wrong time. */
static void set_refreshed(Stream *stream, int64_t back_ns, bool may_be_undone) {
    TouchShift shift = {.from_ns = stream->applied_ns, .back_ns = back_ns};
    uint64_t seq;
    void *given;
    for (size_t at = 0; map64_next(&stream->parts->expiry.given, &at, &seq, &given);) {
        int64_t due_ns = (int64_t)(intptr_t)given;
        if (due_ns == INT64_MAX || due_ns <= stream->applied_ns)
            continue;
        move_due(stream, seq, due_ns - back_ns);
        if (may_be_undone)
            map64_put(&shift.seqs, seq, stream);
    }
    if (stream->leases)
        stream->js->leases->set_back(stream, stream->applied_ns - back_ns,
                                     may_be_undone ? &shift.seqs : NULL);
    add_shift(&stream->parts->clock_step, shift);
}

static bool is_lease(const Stream *stream, uint64_t seq) {
    return stream->leases && stream->js->leases->has(stream, seq);
}

static void undo_reached_shifts(Stream *stream) {
    ClockStep *step = &stream->parts->clock_step;
    uint64_t seq;
    void *unused;
    while (step->shift_count && step->shifts[step->shift_count - 1].from_ns <= stream->applied_ns) {
        const TouchShift *shift = &step->shifts[step->shift_count - 1];
        for (size_t at = 0; map64_next(&shift->seqs, &at, &seq, &unused);) {
            const void *given = map64_get(&stream->parts->expiry.given, seq);
            if (given)
                move_due(stream, seq, unshifted(shift, (int64_t)(intptr_t)given));
            if (is_lease(stream, seq))
                stream->js->leases->undo_set_back(stream, seq, shift->from_ns);
        }
        remove_shift(step, step->shift_count - 1);
    }
}

void clock_step_on_entry(Stream *stream, const Record *record) {
    StreamParts *parts = stream->parts;
    ClockStep *step = &parts->clock_step;
    int64_t time_ns = record->time_ns, back_ns = stream->applied_ns - time_ns;
    if (__builtin_expect(back_ns <= CLOCK_STEP_NS_MIN, 1)) {
        if (back_ns < 0)
            stream->applied_ns = time_ns;
        if (step->shift_count)
            undo_reached_shifts(stream);
        return;
    }
    LOG_WARNING("clock was ahead and was set back",
                "account=%.*s stream=%.*s seconds=%lld "
                "next=\"messages from the future count as stored now\"",
                SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
                (long long)(back_ns / 1000000000));
    step->seq = stream->state.last_seq;
    step->at_ns = time_ns;
    const uint8_t flags = record->type == RECORD_EXPIRE ? record->flags : 0;
    step->keeps_times = flags & RECORD_KEEPS_TIMES;
    set_refreshed(stream, back_ns, flags & RECORD_KEEPS_TOUCHES);
    find_dues(stream);
    dup_window_set_back(&parts->duplicates, time_ns);
    consumer_set_on_clock_back(stream->consumers, stream->applied_ns, time_ns);
    if (stream->serving != stream->consumers)
        consumer_set_on_clock_back(stream->serving, stream->applied_ns, time_ns);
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

/* The version; then for each shift from_ns, back_ns, the count of its sequences, and these. */
void clock_step_save_shifts(Stream *stream, Buf *out) {
    const ClockStep *step = &stream->parts->clock_step;
    uint64_t seq;
    void *unused;
    if (step->shift_count)
        packed_write_u64(out, SHIFTS_VERSION);
    for (size_t i = 0; i < step->shift_count; i++) {
        const TouchShift *shift = &step->shifts[i];
        packed_write_i64(out, shift->from_ns);
        packed_write_i64(out, shift->back_ns);
        packed_write_u64(out, shift->seqs.len);
        for (size_t at = 0; map64_next(&shift->seqs, &at, &seq, &unused);)
            packed_write_u64(out, seq);
    }
}

/* A message has neither a given due nor a lease if it was lost with its index file. */
static bool load_shift(Stream *stream, Slice *from) {
    TouchShift shift = {0};
    uint64_t count, seq;
    if (!packed_read_i64(from, &shift.from_ns) || !packed_read_i64(from, &shift.back_ns) ||
        shift.back_ns <= 0 || !packed_read_u64(from, &count))
        return false;
    for (; count && packed_read_u64(from, &seq); count--)
        if (map64_get(&stream->parts->expiry.given, seq) || is_lease(stream, seq))
            map64_put(&shift.seqs, seq, stream);
    add_shift(&stream->parts->clock_step, shift);
    return count == 0;
}

Status clock_step_load_shifts(Stream *stream, Slice bytes) {
    uint64_t version;
    if (!packed_read_u64(&bytes, &version))
        return ERR_CORRUPT;
    if (version != SHIFTS_VERSION)
        return ERR_VERSION;
    while (bytes.len)
        if (!load_shift(stream, &bytes))
            return ERR_CORRUPT;
    return OK;
}
