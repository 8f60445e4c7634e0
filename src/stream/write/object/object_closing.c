#include "stream/write/object/object_closing.h"

#include "io/clock.h"
#include "stream/config/s3_metadata.h"
#include "stream/write/object/object_state.h"
#include "stream/write/object/upload.h"
#include "stream/write/stream_write.h"

#define CLOSED_NS ((uint64_t)10 * NS_PER_S)
/* Between requests to remove a mark, and before the first, so that a deletion can continue under a
 * new leader. */
#define UNMARK_PAUSE_NS ((uint64_t)2 * NS_PER_S)

typedef struct Closing {
    ObjectState state;
    uint64_t until_ns;
    Timer timer; /* runs while the stream leads and is marked */
} Closing;

static void unmark_unless_closed(Stream *stream) {
    if (object_store_deletion_mark(stream).len && !object_store_is_closed(stream))
        stream->js->unmark_bucket(stream);
    object_store_watch_mark(stream);
}

static void on_timer(Timer *timer) {
    unmark_unless_closed(CONTAINER_OF(timer, Closing, timer)->state.stream);
}

static void init_closing(ObjectState *state) {
    timer_init(&CONTAINER_OF(state, Closing, state)->timer, on_timer);
}

static void end_closing(ObjectState *state) {
    Closing *closing = CONTAINER_OF(state, Closing, state);

    closing->until_ns = 0;
    timer_cancel(state->stream->group.home, &closing->timer);
}

static const ObjectStateOps closing_ops = {
    .size = sizeof(Closing), .init = init_closing, .stop = end_closing};

bool object_store_close(Stream *stream, uint64_t last_seq) {
    if (stream->state.last_seq != last_seq || stream_in_flight_bytes(stream) ||
        stream->hold != HOLD_NONE)
        return false;
    Closing *closing = object_state_get(stream, &closing_ops);
    closing->until_ns = stream->group.home->now_ns + CLOSED_NS;
    return true;
}

void object_store_reopen(Stream *stream) {
    end_closing(object_state_get(stream, &closing_ops));
    unmark_unless_closed(stream);
}

bool object_store_is_closed(const Stream *stream) {
    const Closing *closing = object_state_find(stream, &closing_ops);
    return closing && stream->group.home->now_ns < closing->until_ns;
}

Slice object_store_deletion_mark(const Stream *stream) {
    return stream_is_object_store(stream) ? s3_metadata_get(stream->config, S3_DELETING_KEY)
                                          : (Slice){0};
}

void object_store_watch_mark(Stream *stream) {
    if (!stream->is_started || object_store_deletion_mark(stream).len == 0)
        return;
    Closing *closing = object_state_get(stream, &closing_ops);
    if (!timer_is_set(&closing->timer))
        timer_set(stream->group.home, &closing->timer, clock_mono_ns() + UNMARK_PAUSE_NS);
}
