#include "jetstream/stream/object/object_closing.h"

#include "io/clock.h"
#include "jetstream/stream/object/object_state.h"
#include "jetstream/stream/stream_write.h"

#define CLOSED_NS ((uint64_t)10 * NS_PER_S)

typedef struct Closing {
    ObjectState state;
    uint64_t until_ns;
} Closing;

static void end_closing(ObjectState *state) {
    CONTAINER_OF(state, Closing, state)->until_ns = 0;
}

static const ObjectStateOps closing_ops = {.size = sizeof(Closing), .stop = end_closing};

bool object_store_close(Stream *stream, uint64_t last_seq) {
    if (stream->state.last_seq != last_seq || stream_in_flight_bytes(stream))
        return false;
    Closing *closing = object_state_get(stream, &closing_ops);
    closing->until_ns = stream->group.home->now_ns + CLOSED_NS;
    return true;
}

void object_store_reopen(Stream *stream) {
    end_closing(object_state_get(stream, &closing_ops));
}

bool object_store_is_closed(const Stream *stream) {
    const Closing *closing = object_state_find(stream, &closing_ops);
    return closing && stream->group.home->now_ns < closing->until_ns;
}
