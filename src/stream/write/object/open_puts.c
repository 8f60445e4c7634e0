#include "stream/write/object/open_puts.h"

#include "base/hash.h"
#include "base/mem.h"
#include "io/clock.h"
#include "stream/write/object/chunk_sweep.h"
#include "stream/write/object/object_state.h"

#define SILENCE_NS       ((uint64_t)OPEN_PUT_SILENCE_MS * NS_PER_MS)
#define ROOM_WAIT_NS_MAX (SILENCE_NS + (uint64_t)5 * NS_PER_S)
#define TICK_NS          ((uint64_t)NS_PER_S)
#define ROOM_POLL_NS     ((uint64_t)20 * NS_PER_MS)

typedef struct OpenPut {
    Link link;
    uint64_t key, heard_ns;
} OpenPut;

typedef struct OpenPuts {
    ObjectState state;
    Map64 by_nuid; /* its hash -> OpenPut. The connections of the servers limit them */
    List puts;     /* by ascending heard_ns */
    List waits;    /* for room, oldest first; Wait.mark is when each began */
    Timer timer;
    uint64_t due_ns; /* of timer */
} OpenPuts;

static OpenPut *most_silent(const OpenPuts *all) {
    return list_is_empty(&all->puts) ? NULL : CONTAINER_OF(all->puts.next, OpenPut, link);
}

static void remove_put(OpenPuts *all, OpenPut *put) {
    list_remove(&put->link);
    mem_free(map64_remove(&all->by_nuid, put->key));
}

static bool may_gain_room(const OpenPuts *all, uint64_t since_ns) {
    const OpenPut *put = most_silent(all);
    return (put && put->heard_ns < since_ns) || chunk_sweep_is_pending(all->state.stream);
}

static void arm(OpenPuts *all) {
    const bool has_waits = !list_is_empty(&all->waits);
    const uint64_t due_ns = clock_mono_ns() + (has_waits ? ROOM_POLL_NS : TICK_NS);

    if ((has_waits || most_silent(all)) && (!timer_is_set(&all->timer) || due_ns < all->due_ns)) {
        all->due_ns = due_ns;
        timer_set(all->state.stream->group.home, &all->timer, due_ns);
    }
}

static void on_timer(Timer *timer) {
    OpenPuts *all = CONTAINER_OF(timer, OpenPuts, timer);
    const uint64_t now_ns = clock_mono_ns();
    const bool was_paused = now_ns > all->due_ns + SILENCE_NS / 4; /* and so could hear nobody */
    List ended;

    LIST_FOR_EACH(link, &all->puts) {
        OpenPut *put = CONTAINER_OF(link, OpenPut, link);
        if (was_paused) {
            put->heard_ns = now_ns;
            continue;
        }
        if (now_ns < put->heard_ns + SILENCE_NS)
            break;
        remove_put(all, put);
        chunk_sweep_request(all->state.stream);
    }
    list_init(&ended);
    LIST_FOR_EACH(link, &all->waits) {
        const uint64_t since_ns = CONTAINER_OF(link, Wait, link)->mark;
        if (now_ns < since_ns + ROOM_WAIT_NS_MAX && may_gain_room(all, since_ns))
            break;
        list_remove(link);
        list_push_back(&ended, link);
    }
    arm(all);
    waits_end(&ended, WAIT_READY);
}

static void init(ObjectState *state) {
    OpenPuts *all = CONTAINER_OF(state, OpenPuts, state);
    list_init(&all->puts);
    list_init(&all->waits);
    timer_init(&all->timer, on_timer);
}

static void stop(ObjectState *state) {
    OpenPuts *all = CONTAINER_OF(state, OpenPuts, state);
    timer_cancel(state->stream->group.home, &all->timer);
    map64_done_with_values(&all->by_nuid);
    list_init(&all->puts);
    waits_end(&all->waits, WAIT_ABANDONED);
}

static const ObjectStateOps OPS = {.size = sizeof(OpenPuts), .init = init, .stop = stop};

static OpenPut *find(const Stream *stream, Slice nuid) {
    const OpenPuts *all = object_state_find(stream, &OPS);
    return all ? map64_get(&all->by_nuid, hash_slice(nuid)) : NULL;
}

/* heard_ns is now, or the start of the leadership. */
static void add(Stream *stream, Slice nuid, uint64_t heard_ns) {
    OpenPuts *all = object_state_get(stream, &OPS);
    const OpenPut *first = most_silent(all);
    OpenPut *put = mem_alloc(sizeof *put);

    *put = (OpenPut){.key = hash_slice(nuid), .heard_ns = heard_ns};
    map64_put(&all->by_nuid, put->key, put);
    if (first && heard_ns <= first->heard_ns)
        list_push_front(&all->puts, &put->link);
    else
        list_push_back(&all->puts, &put->link);
    arm(all);
}

static bool is_of_put(Slice nuid) {
    return slice_starts_with(nuid, LIT(OPEN_PUT_PREFIX)) ||
           (nuid.len > MULTIPART_ID_LEN &&
            slice_starts_with(slice_from_at(nuid, MULTIPART_ID_LEN), LIT(OPEN_PUT_PREFIX)));
}

void open_put_note(Stream *stream, Slice nuid) {
    if (!stream->is_started || !is_of_put(nuid))
        return;
    open_put_end(stream, nuid);
    add(stream, nuid, clock_mono_ns());
}

void open_put_end(Stream *stream, Slice nuid) {
    OpenPut *put = find(stream, nuid);
    if (put)
        remove_put(object_state_find(stream, &OPS), put);
}

bool open_put_is_abandoned(Stream *stream, Slice nuid) {
    const uint64_t started_ns = chunk_sweep_started_ns(stream);

    if (!is_of_put(nuid) || find(stream, nuid))
        return false;
    if (clock_mono_ns() >= started_ns + SILENCE_NS)
        return true;
    add(stream, nuid, started_ns);
    return false;
}

bool open_puts_await_room(Stream *stream, Wait *wait) {
    OpenPuts *all = object_state_get(stream, &OPS);
    const uint64_t now_ns = stream->group.home->now_ns;

    if (!stream->is_started)
        return false;
    chunk_sweep_on_full(stream);
    if (!may_gain_room(all, now_ns))
        return false;
    wait_add(&all->waits, wait);
    wait->mark = now_ns;
    arm(all);
    return true;
}
