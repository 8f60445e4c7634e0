#include "store/log/log_traces.h"

#include "base/bytes.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/sort.h"
#include "io/lock.h"
#include "store/log/log_private.h"

enum {
    /* The saved form (docs/internals/format.md). */
    SAVED_HEAD_BYTES = 16,
    SAVED_ERASER_BYTES = 16,
    SAVED_TRACE_BYTES = 24,
    SAVED_SEGMENT_BYTES = 16 + 2 * SAVED_TRACE_BYTES,
    SAVED_MESSAGES = 1,
    SAVED_BLOBS = 2,
};

typedef struct SegmentTraces {
    LogTrace copies;
    LogTrace erased; /* since log_begin_erasing; outlives the segment, as its copies may */
    bool is_due;
    bool has_leftovers; /* until it is given up. One that is sealed at its start has the size 0 */
} SegmentTraces;

struct LogTraces {
    Lock lock;
    Map64 segments; /* number -> SegmentTraces */
    Map64 erasers;  /* group -> position of its last erasure, plus 1 */
    AtomicCount asked, done;
    AtomicCount last_late_copy;
};

LogTraces *log_traces_new(void) {
    LogTraces *traces = mem_zalloc(sizeof *traces);
    lock_init(&traces->lock);
    return traces;
}

void log_traces_free(LogTraces *traces) {
    map64_done_with_values(&traces->segments);
    map64_done(&traces->erasers);
    lock_done(&traces->lock);
    mem_free(traces);
}

/* --- ranges --- */

static bool is_empty(LogTrace trace) {
    return !trace.has_messages && !trace.has_blobs;
}

static void widen(LogTrace *trace, LogTrace by) {
    trace->has_blobs |= by.has_blobs;
    if (!by.has_messages)
        return;
    if (!trace->has_messages || by.first_ns < trace->first_ns)
        trace->first_ns = by.first_ns;
    if (!trace->has_messages || by.last_ns > trace->last_ns)
        trace->last_ns = by.last_ns;
    trace->has_messages = true;
}

static bool overlap(LogTrace a, LogTrace b) {
    return (a.has_blobs && b.has_blobs) ||
           (a.has_messages && b.has_messages && a.first_ns <= b.last_ns && b.first_ns <= a.last_ns);
}

/* --- noting --- */

static SegmentTraces *find_or_add(LogTraces *traces, uint64_t number) {
    SegmentTraces *segment = map64_get(&traces->segments, number);
    if (segment == NULL) {
        segment = mem_zalloc(sizeof *segment);
        map64_put(&traces->segments, number, segment);
    }
    return segment;
}

void log_note_copy(Log *log, LogPosition place, LogTrace what) {
    LogTraces *traces = log->traces;
    lock_take(&traces->lock);
    widen(&find_or_add(traces, log_position_segment(place))->copies, what);
    lock_give(&traces->lock);
}

void log_note_late_copy(Log *log, LogPosition from, LogPosition to) {
    LogTraces *traces = log->traces;
    lock_take(&traces->lock);
    const SegmentTraces *source = map64_get(&traces->segments, log_position_segment(from));
    if (source && !is_empty(source->erased)) {
        widen(&find_or_add(traces, log_position_segment(to))->erased, source->erased);
        (void)atomic_count_raise(&traces->last_late_copy, log_position_segment(to));
    }
    lock_give(&traces->lock);
}

uint64_t log_last_late_copy(const Log *log) {
    return atomic_count_get(&log->traces->last_late_copy);
}

void log_erase(Log *log, LogPosition place, LogTrace what) {
    LogTraces *traces = log->traces;
    lock_take(&traces->lock);
    widen(&find_or_add(traces, log_position_segment(place))->erased, what);
    (void)atomic_count_add(&traces->asked, 1);
    lock_give(&traces->lock);
}

void log_note_eraser(Log *log, uint32_t group, uint64_t position) {
    lock_take(&log->traces->lock);
    map64_put(&log->traces->erasers, group, (void *)(uintptr_t)(position + 1));
    lock_give(&log->traces->lock);
}

void log_forget_eraser(Log *log, uint32_t group) {
    lock_take(&log->traces->lock);
    (void)map64_remove(&log->traces->erasers, group);
    lock_give(&log->traces->lock);
}

bool log_has_erased_since(Log *log, uint32_t group, uint64_t position) {
    lock_take(&log->traces->lock);
    bool has_erased = (uintptr_t)map64_get(&log->traces->erasers, group) > position;
    lock_give(&log->traces->lock);
    return has_erased;
}

void log_traces_note_leftovers(Log *log, uint64_t number) {
    lock_take(&log->traces->lock);
    SegmentTraces *segment = find_or_add(log->traces, number);
    segment->copies = LOG_TRACE_ANY;
    segment->has_leftovers = true;
    if (log_has_pending_erasures(log))
        (void)atomic_count_add(&log->traces->asked, 1);
    lock_give(&log->traces->lock);
}

SegmentRemains log_traces_give_up(Log *log, uint64_t number) {
    LogTraces *traces = log->traces;
    SegmentRemains remains = REMAINS_NONE;
    lock_take(&traces->lock);
    SegmentTraces *segment = map64_get(&traces->segments, number);
    if (segment) {
        segment->has_leftovers = false;
        remains = segment->is_due ? REMAINS_DUE : REMAINS_DIRTY;
        if (is_empty(segment->erased))
            mem_free(map64_remove(&traces->segments, number));
    }
    lock_give(&traces->lock);
    return remains;
}

/* --- erasing --- */

uint64_t log_erasures_asked(const Log *log) {
    return atomic_count_get(&log->traces->asked);
}

bool log_has_pending_erasures(const Log *log) {
    uint64_t done = atomic_count_observe(&log->traces->done);
    return log_erasures_asked(log) != done;
}

/* Segment holds erased messages: it becomes due, and so does each one that may hold a copy. */
static void make_due(LogTraces *traces, SegmentTraces *segment) {
    uint64_t number;
    void *value;
    for (size_t at = 0; map64_next(&traces->segments, &at, &number, &value);) {
        SegmentTraces *other = value;
        other->is_due |= overlap(other->copies, segment->erased);
    }
    segment->is_due = true;
    segment->erased = (LogTrace){0};
}

uint64_t log_begin_erasing(Log *log, SegmentNumbers *out_due) {
    LogTraces *traces = log->traces;
    SegmentNumbers gone = {0};
    uint64_t number;
    void *value;
    vec_clear(out_due);
    lock_take(&traces->lock);
    for (size_t at = 0; map64_next(&traces->segments, &at, &number, &value);)
        if (!is_empty(((SegmentTraces *)value)->erased))
            make_due(traces, value);
    for (size_t at = 0; map64_next(&traces->segments, &at, &number, &value);) {
        SegmentTraces *segment = value;
        segment->is_due |= segment->has_leftovers;
        if (log_size_of(log, number) == 0 && !segment->has_leftovers)
            vec_push(&gone, number);
        else if (segment->is_due)
            vec_push(out_due, number);
    }
    for (size_t i = 0; i < gone.len; i++)
        mem_free(map64_remove(&traces->segments, gone.at[i]));
    uint64_t asked = log_erasures_asked(log);
    lock_give(&traces->lock);
    vec_done(&gone);
    sort_vec(out_due, compare_u64);
    return asked;
}

void log_end_erasing(Log *log, uint64_t erasure) {
    atomic_count_publish(&log->traces->done, erasure);
}

/* --- checkpoints --- */

static void write_trace(Buf *out, LogTrace trace) {
    bytes_append_u64(out, (trace.has_messages ? SAVED_MESSAGES : 0) |
                              (trace.has_blobs ? SAVED_BLOBS : 0));
    bytes_append_u64(out, (uint64_t)trace.first_ns);
    bytes_append_u64(out, (uint64_t)trace.last_ns);
}

static LogTrace parse_trace(const char *bytes) {
    uint64_t kinds = bytes_get_u64(bytes);
    return (LogTrace){.first_ns = (int64_t)bytes_get_u64(bytes + 8),
                      .last_ns = (int64_t)bytes_get_u64(bytes + 16),
                      .has_messages = kinds & SAVED_MESSAGES,
                      .has_blobs = kinds & SAVED_BLOBS};
}

bool log_traces_save(Log *log, Buf *out) {
    LogTraces *traces = log->traces;
    uint64_t number;
    void *value;
    lock_take(&traces->lock);
    const bool is_pending = log_has_pending_erasures(log);
    const bool has_any = traces->erasers.len || traces->segments.len || is_pending;
    bytes_append_u64(out, traces->erasers.len);
    bytes_append_u64(out, is_pending);
    for (size_t at = 0; map64_next(&traces->erasers, &at, &number, &value);) {
        bytes_append_u64(out, number);
        bytes_append_u64(out, (uintptr_t)value - 1);
    }
    for (size_t at = 0; map64_next(&traces->segments, &at, &number, &value);) {
        const SegmentTraces *segment = value;
        bytes_append_u64(out, number);
        bytes_append_u64(out, segment->is_due);
        write_trace(out, segment->copies);
        write_trace(out, segment->erased);
    }
    lock_give(&traces->lock);
    return has_any;
}

Status log_traces_load(Log *log, Slice saved) {
    LogTraces *traces = log->traces;
    if (saved.len < SAVED_HEAD_BYTES || bytes_get_u64(saved.ptr) > saved.len)
        return ERR_CORRUPT;
    size_t segments_at = SAVED_HEAD_BYTES + bytes_get_u64(saved.ptr) * SAVED_ERASER_BYTES;
    if (segments_at > saved.len || (saved.len - segments_at) % SAVED_SEGMENT_BYTES)
        return ERR_CORRUPT;
    for (size_t at = SAVED_HEAD_BYTES; at < segments_at; at += SAVED_ERASER_BYTES)
        log_note_eraser(log, (uint32_t)bytes_get_u64(saved.ptr + at),
                        bytes_get_u64(saved.ptr + at + 8));
    lock_take(&traces->lock);
    atomic_count_set(&traces->asked, bytes_get_u64(saved.ptr + 8) != 0);
    for (size_t at = segments_at; at < saved.len; at += SAVED_SEGMENT_BYTES) {
        const char *bytes = saved.ptr + at;
        uint64_t number = bytes_get_u64(bytes);
        LogTrace erased = parse_trace(bytes + 16 + SAVED_TRACE_BYTES);
        if (log_size_of(log, number) == 0 && is_empty(erased) &&
            !map64_get(&traces->segments, number))
            continue;
        SegmentTraces *segment = find_or_add(traces, number); /* it may have leftovers */
        segment->is_due = bytes_get_u64(bytes + 8) != 0;
        widen(&segment->copies, parse_trace(bytes + 16));
        segment->erased = erased;
    }
    lock_give(&traces->lock);
    return OK;
}
