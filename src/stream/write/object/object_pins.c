#include "stream/write/object/object_pins.h"

#include "base/mem.h"
#include "io/clock.h"
#include "stream/consumer/consumer_subject.h"
#include "stream/message/messages.h"
#include "stream/write/object/chunk_sweep.h"
#include "stream/write/object/object_state.h"
#include "stream/write/object/upload.h"

enum {
    PINS_MAX = 100000, /* of a stream; further readers go without one */
    CHECK_INTERVAL_MS = 1000,
    CHECKS_PER_TURN = 256,
};

/* Chunks that are pinned, or released and not purged yet. */
typedef struct Held {
    Link link; /* in ObjectPins.released, or in no list */
    size_t pin_count;
    size_t subject_len;
    char subject[];
} Held;

typedef struct Pin {
    Link link;
    uint64_t reader_id, until_ns;
    Held *held;
} Pin;

typedef struct ObjectPins {
    ObjectState state;
    Timer timer;     /* set while anything is held */
    Map held;        /* subject -> Held */
    Map64 by_reader; /* reader_id -> Pin */
    List pins, released;
    size_t unchecked; /* of released, from its front: left for the next turn */
} ObjectPins;

static void init(ObjectState *state);
static void stop(ObjectState *state);
static const ObjectStateOps PINS_OPS = {.size = sizeof(ObjectPins), .init = init, .stop = stop};

static Slice subject_of(const Held *held) {
    return slice_from(held->subject, held->subject_len);
}

static Held *find_held(const Stream *stream, Slice subject) {
    const ObjectPins *pins = object_state_find(stream, &PINS_OPS);
    return pins ? map_get(&pins->held, subject) : NULL;
}

static void free_if_unneeded(ObjectPins *pins, Held *held) {
    if (held->pin_count == 0 && !link_is_listed(&held->link))
        mem_free(map_remove(&pins->held, subject_of(held)));
}

/* A released one may be purged and freed. */
static void check(ObjectPins *pins, Held *held) {
    if (link_is_listed(&held->link) &&
        !object_chunks_are_used(pins->state.stream, subject_of(held))) {
        list_remove(&held->link);
        upload_purge(pins->state.stream, subject_of(held), 0);
    }
    free_if_unneeded(pins, held);
}

static void remove_pin(ObjectPins *pins, Pin *pin) {
    Held *held = pin->held;
    list_remove(&pin->link);
    mem_free(map64_remove(&pins->by_reader, pin->reader_id));
    held->pin_count--;
    check(pins, held);
}

static void check_later(ObjectPins *pins) {
    Worker *home = pins->state.stream->group.home;
    uint64_t wait_ns = pins->unchecked ? 0 : (uint64_t)CHECK_INTERVAL_MS * NS_PER_MS;
    timer_set(home, &pins->timer, clock_mono_ns() + wait_ns);
}

static void on_timer(Timer *timer) {
    ObjectPins *pins = CONTAINER_OF(timer, ObjectPins, timer);
    if (pins->unchecked == 0) {
        const uint64_t now_ns = clock_mono_ns();
        LIST_FOR_EACH(link, &pins->pins) {
            Pin *pin = CONTAINER_OF(link, Pin, link);
            if (pin->until_ns <= now_ns)
                remove_pin(pins, pin);
        }
        pins->unchecked = pins->held.len;
    }
    for (unsigned n = 0; n < CHECKS_PER_TURN && pins->unchecked; n++) {
        Link *link = list_pop_front(&pins->released);
        pins->unchecked = link ? pins->unchecked - 1 : 0;
        if (!link)
            break;
        list_push_back(&pins->released, link);
        check(pins, CONTAINER_OF(link, Held, link));
    }
    if (pins->held.len)
        check_later(pins);
    else
        stop(&pins->state);
}

static void init(ObjectState *state) {
    ObjectPins *pins = CONTAINER_OF(state, ObjectPins, state);
    list_init(&pins->pins);
    list_init(&pins->released);
    timer_init(&pins->timer, on_timer);
}

static void stop(ObjectState *state) {
    ObjectPins *pins = CONTAINER_OF(state, ObjectPins, state);
    timer_cancel(state->stream->group.home, &pins->timer);
    map64_done_with_values(&pins->by_reader);
    map_done_with_values(&pins->held);
    *pins = (ObjectPins){.state = *state};
    init(state);
}

static Held *need_held(ObjectPins *pins, Slice subject) {
    Held *held = map_get(&pins->held, subject);
    if (held)
        return held;
    held = mem_zalloc(sizeof *held + subject.len);
    link_init(&held->link);
    held->subject_len = subject.len;
    memcpy(held->subject, subject.ptr, subject.len);
    map_put(&pins->held, subject_of(held), held);
    if (!timer_is_set(&pins->timer))
        check_later(pins);
    return held;
}

/* The previous leader may have had a pin for them. */
static bool awaits_pins(Stream *stream, Slice subject) {
    const int64_t led_for_ns = stream->is_replicated ? clock_wall_ns() - stream->led_ns : -1;
    if (led_for_ns < 0 || led_for_ns >= (int64_t)OBJECT_PIN_NEW_LEADER_MS * NS_PER_MS)
        return false;
    const uint64_t seq = stream_last_of(stream, subject);
    return seq && msg_index_get(stream->index, seq)->time_ns < stream->led_ns;
}

bool object_chunks_are_used(Stream *stream, Slice subject) {
    const Held *held = find_held(stream, subject);
    return (held && held->pin_count) || awaits_pins(stream, subject) ||
           consumer_set_names_subject(stream->serving, subject);
}

static void release(Stream *stream, Slice subject) {
    if (!stream_last_of(stream, subject) || upload_is_described(stream, subject) ||
        chunk_sweep_saw_shared(stream, subject))
        return;
    if (!object_chunks_are_used(stream, subject)) {
        upload_purge(stream, subject, 0);
        return;
    }
    ObjectPins *pins = object_state_get(stream, &PINS_OPS);
    Held *held = need_held(pins, subject);
    if (!link_is_listed(&held->link))
        list_push_back(&pins->released, &held->link);
}

void object_chunks_release(Stream *stream, Slice nuid) {
    ASSERT_HOME(&stream->group);
    if (!stream->is_started)
        return;
    Buf subject = {0};
    object_subject_write(&subject, object_store_bucket(stream), OBJECT_CHUNK, nuid);
    release(stream, buf_slice(&subject));
    buf_done(&subject);
}

void object_chunks_keep(Stream *stream, Slice subject) {
    Held *held = find_held(stream, subject);
    if (!held)
        return;
    list_remove(&held->link);
    free_if_unneeded(object_state_find(stream, &PINS_OPS), held);
}

void object_pin(Stream *stream, uint64_t reader_id, Slice nuid, uint64_t duration_ms) {
    ASSERT_HOME(&stream->group);
    if (!stream->is_started)
        return;
    ObjectPins *pins = object_state_get(stream, &PINS_OPS);
    Pin *old = map64_get(&pins->by_reader, reader_id);
    if (!old && pins->by_reader.len == PINS_MAX)
        return;
    Buf subject = {0};
    object_subject_write(&subject, object_store_bucket(stream), OBJECT_CHUNK, nuid);
    if (duration_ms > OBJECT_PIN_MS_MAX)
        duration_ms = OBJECT_PIN_MS_MAX;
    Pin *pin = mem_alloc(sizeof *pin);
    *pin = (Pin){.reader_id = reader_id,
                 .until_ns = clock_mono_ns() + duration_ms * NS_PER_MS,
                 .held = need_held(pins, buf_slice(&subject))};
    pin->held->pin_count++; /* first, as the old pin may be the last one of the same chunks */
    if (old)
        remove_pin(pins, old);
    list_push_back(&pins->pins, &pin->link);
    map64_put(&pins->by_reader, reader_id, pin);
    buf_done(&subject);
}

void object_unpin(Stream *stream, uint64_t reader_id) {
    ObjectPins *pins = object_state_find(stream, &PINS_OPS);
    Pin *pin = pins ? map64_get(&pins->by_reader, reader_id) : NULL;
    if (pin)
        remove_pin(pins, pin);
}
