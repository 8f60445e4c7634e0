/* The blocked commands that wait at a bucket's leader (blocking.h).
 *
 * A key is due when it gets a waiter or a message, and when a woken waiter has come back or left. A
 * round looks at the due keys after its units. It wakes the first waiters, until as many are under
 * way as the key has elements. They are woken before the round is durable, so that their calls are
 * ready for the next one. */
#include "base/arith.h"
#include "io/clock.h"
#include "redis/blocking.h"
#include "redis/collection/collection.h"
#include "redis/database_private.h"
#include "stream/index/packed.h"

enum {
    /* A waiter then waits anew, so those of a dead server go. A call between servers has 300 s. */
    HOLD_MS_MAX = 120 * 1000,
    /* An element is kept so long for a woken waiter. Then its server is taken to be gone. */
    RETURN_MS_MAX = 1000,
    /* The next round looks at further keys. */
    LOOKS_PER_ROUND_MAX = 256,
};

typedef struct AwaitedKey {
    List places;   /* They are in the order of arrival. */
    Link due;      /* in Waiters.due */
    size_t woken;  /* So many waiters are under way for its elements. */
    unsigned pins; /* It stays while a function uses it. */
    const struct Waiter *newest;
    Slice name, subject;
    char text[];
} AwaitedKey;

typedef struct Place {
    Link link;
    struct Waiter *waiter;
    AwaitedKey *key;
    EntryId seen; /* XREAD has seen the entries up to this one. */
} Place;

typedef struct Waiter {
    Waiters *all;
    ApiCall *call;        /* It is NULL once the waiter is woken. */
    AwaitedKey *woken_by; /* It is NULL until then. */
    WaitRequest request;  /* Its keys are not kept. */
    CollectionType type;
    Timer timer;
    size_t bytes, place_count;
    Place places[];
} Waiter;

struct Waiters {
    ObjectState state;
    Database *database;
    Map keys;    /* subject -> AwaitedKey */
    Map64 by_id; /* Waiter */
    List due;
};

static Worker *home_of(const Waiters *all) {
    return all->state.stream->group.home;
}

/* ---- keys ---- */

static AwaitedKey *key_of(Waiters *all, Slice name) {
    const Slice subject = unit_subject_of(&all->database->reader, name);
    AwaitedKey *key = map_get(&all->keys, subject);

    if (key)
        return key;
    key = mem_alloc(sizeof *key + subject.len + name.len);
    *key = (AwaitedKey){.subject = slice_from(key->text, subject.len),
                        .name = slice_from(key->text + subject.len, name.len)};
    memcpy(key->text, subject.ptr, subject.len);
    if (name.len)
        memcpy(key->text + subject.len, name.ptr, name.len);
    list_init(&key->places);
    link_init(&key->due);
    map_put(&all->keys, key->subject, key);
    return key;
}

static void free_if_unused(Waiters *all, AwaitedKey *key) {
    if (!list_is_empty(&key->places) || key->woken || key->pins)
        return;
    list_remove(&key->due);
    map_remove(&all->keys, key->subject);
    mem_free(key);
}

/* key may be NULL. */
static void make_due(Waiters *all, AwaitedKey *key) {
    if (key && !list_is_empty(&key->places) && !link_is_listed(&key->due))
        list_push_back(&all->due, &key->due);
}

static void ask_for_look(Waiters *all) {
    if (!list_is_empty(&all->due) && !all->database->round.is_asked)
        round_ask(&all->database->round);
}

/* ---- the end of a wait ---- */

static void leave_places(Waiter *waiter) {
    for (; waiter->place_count; waiter->place_count--) {
        Place *place = &waiter->places[waiter->place_count - 1];
        list_remove(&place->link);
        place->key->newest = NULL;
        free_if_unused(waiter->all, place->key);
    }
}

static void answer(Waiter *waiter, bool is_woken) {
    if (waiter->call)
        object_answer(waiter->call, (ObjectResult){0},
                      &(ObjectMessage){.body = is_woken ? LIT("!") : (Slice){0}});
    waiter->call = NULL;
}

/* If its wait is open, it is told to wait anew. waiter may be NULL. */
static void dismiss(Waiter *waiter) {
    if (!waiter)
        return;
    Waiters *all = waiter->all;
    answer(waiter, false);
    leave_places(waiter);
    if (waiter->woken_by) {
        waiter->woken_by->woken--;
        make_due(all, waiter->woken_by);
        free_if_unused(all, waiter->woken_by);
    }
    timer_cancel(home_of(all), &waiter->timer);
    map64_remove(&all->by_id, waiter->request.waiter);
    blocking_give_memory(waiter->bytes);
    mem_free(waiter);
}

/* The other waiters of a silent server would each hold up the key in turn. If it lives, they come
 * back to their places. */
static void on_timer(Timer *timer) {
    Waiter *waiter = CONTAINER_OF(timer, Waiter, timer);
    Waiters *all = waiter->all;
    AwaitedKey *key = waiter->woken_by;

    for (Link *link = key ? key->places.next : NULL; key && link != &key->places;) {
        Waiter *other = CONTAINER_OF(link, Place, link)->waiter;
        link = link->next;
        if (other->request.server == waiter->request.server)
            dismiss(other);
    }
    dismiss(waiter);
    ask_for_look(all);
}

void waiters_on_return(Waiters *all, uint64_t waiter) {
    dismiss(map64_get(&all->by_id, waiter));
}

void waiters_abandon(Waiters *all) {
    VEC(Waiter *) waiters = {0};
    uint64_t id;
    void *waiter;

    for (size_t at = 0; map64_next(&all->by_id, &at, &id, &waiter);)
        vec_push(&waiters, waiter);
    for (size_t i = 0; i < waiters.len; i++) {
        if (waiters.at[i]->call)
            object_abandon(waiters.at[i]->call);
        waiters.at[i]->call = NULL;
        dismiss(waiters.at[i]);
    }
    vec_done(&waiters);
}

/* ---- waking ---- */

/* XREAD takes nothing, so nothing is kept for it. */
static void wake(Waiter *waiter, AwaitedKey *key) {
    Worker *home = home_of(waiter->all);

    answer(waiter, true);
    if (waiter->type == COLLECTION_STREAM) {
        dismiss(waiter);
        return;
    }
    key->woken++;
    waiter->woken_by = key;
    leave_places(waiter);
    timer_set(home, &waiter->timer, home->now_ns + (uint64_t)RETURN_MS_MAX * NS_PER_MS);
}

typedef struct Content {
    CollectionType type;
    uint64_t len;
    EntryId last;
    bool has_failed; /* The waiters are woken, so that their commands get the error. */
} Content;

static Content read_content(Round *round, Slice name) {
    Unit *unit = &round->unit;
    Content content = {0};
    Value value;

    round_begin_own_unit(round);
    const bool exists = unit_get(unit, name, &value);
    while (exists && content.type < COLLECTION_TYPES &&
           !slice_equal(value.type, COLLECTION_TYPE_NAMES[content.type]))
        content.type++;
    Collection *collection = exists && content.type < COLLECTION_TYPES
                                 ? collection_open(unit, name, content.type)
                                 : NULL;
    if (collection) {
        content.len = collection_len(collection);
        if (content.type == COLLECTION_STREAM)
            content.last = last_entry_id(collection);
        collections_close(unit);
    }
    content.has_failed = unit_has_failed(unit);
    (void)unit_end(unit);
    return content;
}

static void look_at(Waiters *all, AwaitedKey *key) {
    key->pins++;
    const Content content = read_content(&all->database->round, key->name);
    const uint64_t len = content.has_failed ? 1 : content.len;

    for (Link *link = key->places.next;
         link != &key->places && (content.type == COLLECTION_STREAM ? len : key->woken < len);) {
        const Place *place = CONTAINER_OF(link, Place, link);
        link = link->next;
        if (content.has_failed || (place->waiter->type == content.type &&
                                   (content.type != COLLECTION_STREAM ||
                                    entry_id_compare(content.last, place->seen) > 0)))
            wake(place->waiter, key);
    }
    key->pins--;
    free_if_unused(all, key);
}

void waiters_look(Waiters *all) {
    const Round *round = &all->database->round;
    Link *link;

    for (size_t i = 0; all->keys.len && i < round->writes.all.len; i++)
        make_due(all, map_get(&all->keys, round->writes.all.at[i]->subject));
    for (size_t i = 0; i < LOOKS_PER_ROUND_MAX && !round->is_flush && !round->is_stopped &&
                       (link = list_pop_front(&all->due));
         i++)
        look_at(all, CONTAINER_OF(link, AwaitedKey, due));
    ask_for_look(all);
}

void waiters_look_again(Waiters *all) {
    Slice subject;
    void *key;

    for (size_t at = 0; map_next(&all->keys, &at, &subject, &key);)
        make_due(all, key);
    ask_for_look(all);
}

bool waiters_await(const Waiters *all, Slice subject, CollectionType type, uint64_t count) {
    const AwaitedKey *key = map_get(&all->keys, subject);

    if (!key)
        return false;
    uint64_t found = key->woken;
    for (const Link *link = key->places.next; link != &key->places && found < count;
         link = link->next)
        found += CONTAINER_OF(link, Place, link)->waiter->type == type;
    return found >= count;
}

/* ---- the state ---- */

static void init(ObjectState *state) {
    list_init(&CONTAINER_OF(state, Waiters, state)->due);
}

static void stop(ObjectState *state) {
    waiters_abandon(CONTAINER_OF(state, Waiters, state));
}

static void done(ObjectState *state) {
    Waiters *all = CONTAINER_OF(state, Waiters, state);

    all->database->waiters = NULL;
    map_done(&all->keys);
    map64_done(&all->by_id);
}

/* The entry of a round in flight is the next to be applied, and the round has seen its writes. */
static void on_stored(ObjectState *state, Slice subject) {
    Waiters *all = CONTAINER_OF(state, Waiters, state);

    if (!all->keys.len || all->database->round.phase == ROUND_IN_FLIGHT)
        return;
    make_due(all, map_get(&all->keys, subject));
    ask_for_look(all);
}

static Waiters *waiters_of(Stream *stream) {
    static const ObjectStateOps ops = {
        .size = sizeof(Waiters), .init = init, .stop = stop, .done = done, .stored = on_stored};
    Database *database = database_of(stream);

    database->waiters = object_state_get(stream, &ops);
    database->waiters->database = database;
    return database->waiters;
}

/* ---- the verbs ---- */

static void take_place(Waiter *waiter, AwaitedKey *key, EntryId seen) {
    Link *before = key->places.prev;

    if (key->newest == waiter) /* The command names the key twice. */
        return;
    key->newest = waiter;
    while (before != &key->places && CONTAINER_OF(before, Place, link)->waiter->request.arrival_ns >
                                         waiter->request.arrival_ns)
        before = before->prev;
    Place *place = &waiter->places[waiter->place_count++];
    *place = (Place){.waiter = waiter, .key = key, .seen = seen};
    list_push_front(before, &place->link);
    make_due(waiter->all, key);
}

static void add_waiter(Waiters *all, ApiCall *call, WaitRequest request) {
    enum { COPIES_OF_KEY = 5 }; /* The call has it, and its subject may be thrice as long. */
    uint64_t type, count;
    EntryId seen;
    Slice name;

    if (!packed_read_u64(&request.keys, &type) || !packed_read_u64(&request.keys, &count) ||
        type >= COLLECTION_TYPES || count > BLOCKING_KEYS_MAX) {
        object_answer(call, (ObjectResult){OBJECT_INVALID, LIT("the wait is malformed")}, NULL);
        return;
    }
    const size_t size = sizeof(Waiter) + count * sizeof(Place),
                 bytes = BLOCKING_CALL_BYTES + size + COPIES_OF_KEY * request.keys.len +
                         count * (sizeof(AwaitedKey) + all->database->reader.prefix_len);
    if (!blocking_take_memory(bytes)) {
        object_answer(call, (ObjectResult){.status = OBJECT_FULL}, NULL);
        return;
    }
    Waiter *waiter = mem_alloc(size);
    *waiter = (Waiter){
        .all = all, .call = call, .request = request, .type = (CollectionType)type, .bytes = bytes};
    for (; count && packed_read_slice(&request.keys, &name) &&
           packed_read_u64(&request.keys, &seen.ms) && packed_read_u64(&request.keys, &seen.seq);
         count--)
        take_place(waiter, key_of(all, name), seen);
    map64_put(&all->by_id, request.waiter, waiter);
    timer_init(&waiter->timer, on_timer);
    timer_set(home_of(all), &waiter->timer,
              home_of(all)->now_ns + least(request.hold_ms, HOLD_MS_MAX) * NS_PER_MS);
}

void waiters_run_wait(ApiCall *call, Stream *stream, const ObjectMessage *message) {
    Waiters *all = waiters_of(stream);
    WaitRequest request;

    if (!wait_request_parse(message->body, &request)) {
        object_answer(call, (ObjectResult){OBJECT_INVALID, LIT("the wait is malformed")}, NULL);
        return;
    }
    waiters_on_return(all, request.waiter);
    add_waiter(all, call, request);
    ask_for_look(all);
}

void waiters_run_leave(ApiCall *call, Stream *stream, const ObjectMessage *message) {
    Waiters *all = waiters_of(stream);
    Slice body = message->body;
    uint64_t waiter;

    if (packed_read_u64(&body, &waiter))
        waiters_on_return(all, waiter);
    ask_for_look(all);
    object_answer(call, (ObjectResult){0}, NULL);
}
