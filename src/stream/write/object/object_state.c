#include "stream/write/object/object_state.h"

#include "base/mem.h"
#include "stream/write/stream_parts.h"

void *object_state_find(const Stream *stream, const ObjectStateOps *ops) {
    ObjectState *state = stream->parts->object_states;
    while (state && state->ops != ops)
        state = state->next;
    return state;
}

void *object_state_get(Stream *stream, const ObjectStateOps *ops) {
    ASSERT_HOME(&stream->group);
    ASSERT(ops->size >= sizeof(ObjectState));
    ObjectState *state = object_state_find(stream, ops);

    if (state)
        return state;
    state = mem_zalloc(ops->size);
    *state = (ObjectState){stream, ops, stream->parts->object_states};
    stream->parts->object_states = state;
    if (ops->init)
        ops->init(state);
    return state;
}

void object_states_on_removed(Stream *stream, const MsgSlot *slot) {
    for (ObjectState *state = stream->parts->object_states; state; state = state->next)
        if (state->ops->removed)
            state->ops->removed(state, slot);
}

void object_states_on_stored(Stream *stream, Slice subject) {
    for (ObjectState *state = stream->parts->object_states; state; state = state->next)
        if (state->ops->stored)
            state->ops->stored(state, subject);
}

void object_states_stop(Stream *stream) {
    for (ObjectState *state = stream->parts->object_states; state; state = state->next)
        if (state->ops->stop)
            state->ops->stop(state);
}

void object_states_free(Stream *stream) {
    object_states_stop(stream); /* a step that has just ended may have made or changed one */
    for (ObjectState *state; (state = stream->parts->object_states) != NULL;) {
        stream->parts->object_states = state->next;
        if (state->ops->done)
            state->ops->done(state);
        mem_free(state);
    }
}
