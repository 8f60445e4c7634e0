#include "stream/write/stream_keys.h"

#include "base/mem.h"
#include "io/clock.h"
#include "stream/index/subject_order.h"
#include "stream/message/stream_index.h"
#include "stream/message/stream_wait.h"
#include "stream/write/stream_parts.h"

enum { BUILD_PER_TURN = 2000 };
static const uint64_t idle_ns = 600ull * 1000000000; /* then the order is dropped */

static void build_step(void *order) {
    (void)subject_order_build(order, BUILD_PER_TURN);
}

static void build_one(void *order) {
    (void)subject_order_build(order, 1);
}

/* After a miss, those who wait for the order wait for the block, and start the task again. */
static void build_some(Task *task) {
    StreamParts *parts = CONTAINER_OF(task, StreamParts, keys.task);
    SubjectIndex *subjects = &parts->stream->subjects;
    if (!subjects->order)
        subject_order_begin(subjects);
    if (stream_index_try(parts->stream, build_step, subjects->order) &&
        !subject_order_is_built(subjects->order))
        worker_run_next_turn(parts->stream->group.home, task);
}

static void mark_done(KeyMark *mark) {
    mem_free((void *)(uintptr_t)mark->filter.ptr);
    mem_free((void *)(uintptr_t)mark->after.ptr);
    *mark = (KeyMark){0};
}

static void marks_done(KeyOrder *keys) {
    for (unsigned i = 0; i < KEY_MARKS; i++)
        mark_done(&keys->marks[i]);
}

void stream_keys_mark(Stream *stream, const KeyMark *mark) {
    KeyOrder *keys = &stream->parts->keys;
    KeyMark *slot = &keys->marks[keys->mark_at++ % KEY_MARKS];
    mark_done(slot);
    *slot = *mark;
    slot->filter.ptr = mem_copy(mark->filter.ptr, mark->filter.len);
    slot->after.ptr = mem_copy(mark->after.ptr, mark->after.len);
}

const KeyMark *stream_keys_find_mark(const Stream *stream, Slice filter, uint64_t offset) {
    const KeyOrder *keys = &stream->parts->keys;
    for (unsigned i = 0; i < KEY_MARKS; i++)
        if (keys->marks[i].offset == offset && slice_equal(keys->marks[i].filter, filter))
            return &keys->marks[i];
    return NULL;
}

static void on_idle(Timer *timer) {
    StreamParts *parts = CONTAINER_OF(timer, StreamParts, keys.idle);
    if (task_is_listed(&parts->keys.task)) {
        timer_set(parts->stream->group.home, timer, clock_mono_ns() + idle_ns);
        return;
    }
    marks_done(&parts->keys);
    subject_order_end(&parts->stream->subjects);
}

bool stream_keys_are_ordered(Stream *stream, Wait *wait) {
    StreamParts *parts = stream->parts;
    SubjectOrder *order = stream->subjects.order;
    timer_set(stream->group.home, &parts->keys.idle, clock_mono_ns() + idle_ns);
    if (order && subject_order_is_built(order))
        return true;
    if (order && !task_is_listed(&parts->keys.task) &&
        !stream_index_try(stream, build_one, order)) {
        stream_index_wait(stream, wait);
        return false;
    }
    stream_wait_for_turn(stream, wait);
    worker_run_next_turn(stream->group.home, &parts->keys.task);
    return false;
}

void stream_keys_init(Stream *stream) {
    StreamParts *parts = stream->parts;
    task_init(&parts->keys.task, build_some);
    timer_init(&parts->keys.idle, on_idle);
}

void stream_keys_done(Stream *stream) {
    StreamParts *parts = stream->parts;
    marks_done(&parts->keys);
    task_cancel(&parts->keys.task);
    timer_cancel(stream->group.home, &parts->keys.idle);
}
