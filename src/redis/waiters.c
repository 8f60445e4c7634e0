/* The blocked commands at a bucket's leader (blocking.h), and the order in which they are served.
 *
 * A waiter has a place at each of its keys, ranked by its arrival, until its command has its reply.
 * A command takes from a key only if no earlier waiter has a place there.
 *
 *   ASLEEP -> UNDER_WAY -> QUEUED <-> HELD
 *
 * A round looks at the due keys after its units, and wakes the first sleepers until as many waiters
 * are awake as the key has elements. Their calls come back in any order. One that is too early is
 * held, and runs in the same round as the last one before it. A command that finds nothing is
 * UNDER_WAY again until its next wait arrives.
 *
 * A new command is held likewise if an element will be left for it, so a busy queue gets rid of its
 * waiters. XREAD takes nothing: its places are ranked by what it has seen, and end when it wakes.
 */
#include "base/arith.h"
#include "base/sort.h"
#include "io/clock.h"
#include "redis/blocking.h"
#include "redis/collection/collection.h"
#include "redis/database_private.h"
#include "redis/place_heap.h"
#include "stream/index/packed.h"

/* A sleeper then waits anew, so those of a dead server go. A call between servers has 300 s. */
constexpr uint64_t SLEEP_MS_MAX = 120 * 1000;
/* How long a waiter is UNDER_WAY before its server counts as gone, and how long its call is held.
 */
constexpr uint64_t RETURN_MS_MAX = 1000;
/* Shorter, since nobody tells the leader if the client of a new command leaves. */
constexpr uint64_t NEW_HELD_MS_MAX = 250;
/* The time for the other waiters of an earlier leader, or of a missing bucket, once the first of
 * them has come. Longer than the pause between the tries of a connection. */
constexpr uint64_t GATHER_MS = 250;
/* For one key. More would not be back within RETURN_MS_MAX, and wake as these are served. */
constexpr size_t AWAKE_MAX = 1024;
/* The next round looks at further keys. */
constexpr size_t LOOKS_PER_ROUND_MAX = 256;

typedef enum LineKind { LINE_OF_LIST, LINE_OF_ZSET, LINE_OF_STREAM, LINE_KINDS } LineKind;

/* The waiters that want one type of a key. */
typedef struct Line {
    PlaceHeap asleep, awake;
    List held; /* Waiter: those whose calls would take from this key */
} Line;

typedef struct AwaitedKey {
    Line lines[LINE_KINDS];
    Link due;    /* in Waiters.due */
    size_t uses; /* its places, and the functions that are at work on it */
    const struct Waiter *newest;
    Slice name, subject;
    char text[];
} AwaitedKey;

typedef struct Place {
    HeapPlace in_heap;
    struct Waiter *waiter;
    AwaitedKey *key;
} Place;

typedef enum WaiterState {
    WAITER_ASLEEP,    /* its wait is open */
    WAITER_UNDER_WAY, /* its server is about to send its call or its next wait */
    WAITER_QUEUED,    /* its call waits for a round, or runs */
    WAITER_HELD,      /* its call waits for earlier waiters */
} WaiterState;

typedef struct Waiter {
    Waiters *all;
    WaiterState state;
    ApiCall *call; /* the wait while ASLEEP, the command's call while HELD, else NULL */
    Link held;     /* in Line.held */
    uint64_t id, server;
    Rank arrival;
    LineKind kind;
    bool is_new;     /* a held command that has not blocked; its id is in ApiCall.wait.mark */
    bool is_renewed; /* the command's timeout outlasts its wait */
    bool is_overdue; /* its call is not held again */
    bool has_left;   /* its call takes nothing */
    Timer timer;
    size_t bytes, place_count;
    Place places[];
} Waiter;

struct Waiters {
    ObjectState state;
    Database *database;
    Map keys;    /* subject -> AwaitedKey */
    Map64 by_id; /* Waiter */
    List due;    /* AwaitedKey: it has a new message, or its first waiters have changed */
    uint64_t added;
    Timer gathering; /* while it is set, only XREAD is woken */
    bool has_gathered;
};

static Worker *home_of(const Waiters *all) {
    return all->state.stream->group.home;
}

static void set_timer(const Waiters *all, Timer *timer, uint64_t ms) {
    timer_set(home_of(all), timer, home_of(all)->now_ns + ms * NS_PER_MS);
}

/* LINE_KINDS: no command waits for that type. */
static LineKind kind_of(uint64_t type) {
    return type == COLLECTION_LIST     ? LINE_OF_LIST
           : type == COLLECTION_ZSET   ? LINE_OF_ZSET
           : type == COLLECTION_STREAM ? LINE_OF_STREAM
                                       : LINE_KINDS;
}

/* ---- keys and places ---- */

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
    for (LineKind kind = 0; kind < LINE_KINDS; kind++)
        list_init(&key->lines[kind].held);
    link_init(&key->due);
    map_put(&all->keys, key->subject, key);
    return key;
}

static void unref_key(Waiters *all, AwaitedKey *key) {
    if (--key->uses)
        return;
    list_remove(&key->due);
    map_remove(&all->keys, key->subject);
    mem_free(key);
}

/* key may be NULL. */
static void make_due(Waiters *all, AwaitedKey *key) {
    if (key && !link_is_listed(&key->due))
        list_push_back(&all->due, &key->due);
}

static void ask_for_look(Waiters *all) {
    if (!list_is_empty(&all->due) && !all->database->round.is_asked)
        round_ask(&all->database->round);
}

static Line *line_of(const Place *place) {
    return &place->key->lines[place->waiter->kind];
}

static PlaceHeap *heap_of(const Place *place) {
    return place->waiter->state == WAITER_ASLEEP ? &line_of(place)->asleep : &line_of(place)->awake;
}

static Waiter *waiter_at(const HeapPlace *place) {
    return place ? CONTAINER_OF(place, Place, in_heap)->waiter : nullptr;
}

/* NULL if the line is empty. */
static Waiter *first_in(const Line *line) {
    const HeapPlace *asleep = place_heap_first(&line->asleep),
                    *awake = place_heap_first(&line->awake);

    return waiter_at(!awake || (asleep && rank_is_before(asleep->rank, awake->rank)) ? asleep
                                                                                     : awake);
}

static void take_place(Waiter *waiter, Slice name, Rank rank) {
    AwaitedKey *key = key_of(waiter->all, name);

    if (key->newest == waiter) /* The command names the key twice. */
        return;
    key->newest = waiter;
    key->uses++;
    Place *place = &waiter->places[waiter->place_count++];
    *place = (Place){.in_heap.rank = rank, .waiter = waiter, .key = key};
    place_heap_add(heap_of(place), &place->in_heap);
    make_due(waiter->all, key);
}

/* ---- a waiter's life ---- */

static void answer_wait(Waiter *waiter, bool is_woken) {
    if (waiter->call)
        object_answer(waiter->call, (ObjectResult){0},
                      &(ObjectMessage){.body = is_woken ? LIT("!") : (Slice){0}});
    waiter->call = nullptr;
}

/* The sleeper's wait is answered. */
static void await_return(Waiter *waiter) {
    for (Place *place = waiter->places; place < waiter->places + waiter->place_count; place++) {
        place_heap_remove(&line_of(place)->asleep, &place->in_heap);
        place_heap_add(&line_of(place)->awake, &place->in_heap);
    }
    waiter->state = WAITER_UNDER_WAY;
    set_timer(waiter->all, &waiter->timer, RETURN_MS_MAX);
}

/* Lets a held call run next. Does nothing for any other waiter, or for NULL. */
static void release(Waiter *waiter) {
    if (!waiter || waiter->state != WAITER_HELD)
        return;
    list_remove(&waiter->held);
    round_add_first(&waiter->all->database->round, waiter->call);
    waiter->call = nullptr;
    waiter->state = WAITER_QUEUED;
}

/* An open wait is told to wait anew, and a held call is released. waiter may be NULL. */
static void dismiss(Waiter *waiter) {
    if (!waiter)
        return;
    Waiters *all = waiter->all;
    release(waiter);
    answer_wait(waiter, false);
    for (Place *place = waiter->places; place < waiter->places + waiter->place_count; place++) {
        Line *line = line_of(place);
        place_heap_remove(heap_of(place), &place->in_heap);
        release(first_in(line));
        if (waiter->state != WAITER_ASLEEP && (line->asleep.len || !list_is_empty(&line->held)))
            make_due(all, place->key);
        place->key->newest = nullptr;
        unref_key(all, place->key);
    }
    timer_cancel(home_of(all), &waiter->timer);
    map64_remove(&all->by_id, waiter->id);
    blocking_give_memory(waiter->bytes);
    mem_free(waiter);
}

static void dismiss_of_server(PlaceHeap *heap, const Waiter *silent) {
    VEC(Waiter *) found = {0};

    for (size_t i = 0; i < heap->len; i++) {
        Waiter *other = waiter_at(heap->at[i]);
        if (other != silent && other->server == silent->server && other->state <= WAITER_UNDER_WAY)
            vec_push(&found, other);
    }
    while (found.len)
        dismiss(vec_pop(&found));
    vec_done(&found);
}

/* The other waiters of a silent server would each hold up its keys in turn. If the server lives,
 * they come back to their places. */
static void dismiss_silent(Waiter *silent) {
    for (Place *place = silent->places; place < silent->places + silent->place_count; place++) {
        dismiss_of_server(&line_of(place)->asleep, silent);
        dismiss_of_server(&line_of(place)->awake, silent);
    }
    dismiss(silent);
}

static void on_timer(Timer *timer) {
    Waiter *waiter = CONTAINER_OF(timer, Waiter, timer);
    Waiters *all = waiter->all;

    if (waiter->state == WAITER_ASLEEP && waiter->is_renewed && waiter->kind != LINE_OF_STREAM) {
        answer_wait(waiter, false);
        await_return(waiter);
    } else if (waiter->state == WAITER_UNDER_WAY) {
        dismiss_silent(waiter);
    } else if (waiter->state == WAITER_ASLEEP || waiter->is_overdue) {
        dismiss(waiter);
    } else {
        waiter->is_overdue = true;
        release(waiter);
        set_timer(all, timer, RETURN_MS_MAX);
    }
    ask_for_look(all);
}

/* The caller gives the waiter its places, and sets its timer. NULL: there is no memory for it. */
static Waiter *add_waiter(Waiters *all, const WaitRequest *request, LineKind kind, size_t key_count,
                          size_t key_bytes) {
    constexpr size_t COPIES_OF_KEY =
        5; /* The call has it, and its subject may be thrice as long. */
    const size_t size = sizeof(Waiter) + key_count * sizeof(Place),
                 bytes = BLOCKING_CALL_BYTES + size + COPIES_OF_KEY * key_bytes +
                         key_count * (sizeof(AwaitedKey) + all->database->reader.prefix_len);

    if (!blocking_take_memory(bytes))
        return nullptr;
    Waiter *waiter = mem_alloc(size);
    *waiter = (Waiter){.all = all,
                       .id = request->waiter,
                       .server = request->server,
                       .arrival = {(uint64_t)request->arrival_ns, all->added++},
                       .kind = kind,
                       .bytes = bytes};
    link_init(&waiter->held);
    timer_init(&waiter->timer, on_timer);
    map64_put(&all->by_id, waiter->id, waiter);
    return waiter;
}

static int compare_arrivals(const void *a, const void *b) {
    const Rank first = (*(Waiter *const *)a)->arrival, second = (*(Waiter *const *)b)->arrival;
    return rank_is_before(second, first) - rank_is_before(first, second);
}

/* In the order of arrival, so that the first waiters are the first to reach the next leader. */
void waiters_abandon(Waiters *all) {
    VEC(Waiter *) waiters = {0};
    uint64_t id;
    void *any;

    for (size_t at = 0; map64_next(&all->by_id, &at, &id, &any);)
        vec_push(&waiters, any);
    sort_vec(&waiters, compare_arrivals);
    for (size_t i = 0; i < waiters.len; i++) {
        Waiter *waiter = waiters.at[i];
        if (waiter->call)
            object_abandon(waiter->call);
        waiter->call = nullptr;
        list_remove(&waiter->held);
        if (waiter->state == WAITER_HELD)
            waiter->state = WAITER_QUEUED;
    }
    while (waiters.len)
        dismiss(vec_pop(&waiters));
    vec_done(&waiters);
    timer_cancel(home_of(all), &all->gathering);
    all->has_gathered = false;
}

/* ---- the calls of waiters ---- */

/* NULL unless the unit is the first of its call, and the leader knows its waiter. */
static Waiter *waiter_of(const Unit *unit) {
    const uint64_t id = unit->request.waiter ? unit->request.waiter : unit->call->wait.mark;
    return unit->done.units ? nullptr : map64_get(&unit->database->waiters->by_id, id);
}

static Line *find_line(Unit *unit, Slice name, CollectionType type) {
    AwaitedKey *key = map_get(&unit->database->waiters->keys, unit_subject_of(unit, name));
    return key ? &key->lines[kind_of(type)] : nullptr;
}

bool waiter_has_left(const Unit *unit) {
    const Waiter *waiter = waiter_of(unit);
    return waiter && waiter->has_left;
}

bool waiters_are_before(Unit *unit, Slice name, CollectionType type) {
    const Line *line = find_line(unit, name, type);
    const Waiter *first = line ? first_in(line) : nullptr, *own = waiter_of(unit);

    /* An earlier leader has woken it, or this one has given it up. So it was among the first. */
    if (!own && unit->request.waiter && !unit->done.units)
        return false;
    return first && first != own;
}

static Waiter *add_new_command(Unit *unit, RedisArgs keys, CollectionType type) {
    Waiters *all = unit->database->waiters;
    const WaitRequest request = {.waiter = rand_u64(&home_of(all)->rand) | 1,
                                 .arrival_ns = database_next_arrival(unit->database, unit->now_ns)};
    size_t key_bytes = 0;

    for (size_t i = 0; i < keys.len; i++)
        key_bytes += keys.at[i].len;
    Waiter *waiter = add_waiter(all, &request, kind_of(type), keys.len, key_bytes);
    if (!waiter)
        return nullptr;
    waiter->state = WAITER_QUEUED;
    waiter->is_new = true;
    for (size_t i = 0; i < keys.len; i++)
        take_place(waiter, keys.at[i], waiter->arrival);
    set_timer(all, &waiter->timer, NEW_HELD_MS_MAX);
    unit->call->wait.mark = waiter->id;
    return waiter;
}

bool waiters_hold(Unit *unit, RedisArgs keys, CollectionType type, Slice name, uint64_t len) {
    Line *line = find_line(unit, name, type);
    Waiter *waiter = waiter_of(unit);

    if (!waiter && line->asleep.len + line->awake.len >= least(len, AWAKE_MAX))
        return false;
    if (unit->done.units) /* The call ends before the unit, which then comes first in the next. */
        return true;
    if (!waiter)
        waiter = add_new_command(unit, keys, type);
    if (!waiter || waiter->state != WAITER_QUEUED || waiter->is_overdue)
        return false;
    waiter->state = WAITER_HELD;
    waiter->call = unit->call;
    list_push_back(&line->held, &waiter->held);
    return true;
}

int64_t waiter_arrival_ns(const Unit *unit) {
    const Waiter *waiter = waiter_of(unit);
    return waiter ? (int64_t)waiter->arrival.major : 0;
}

void waiters_on_call(Waiters *all, uint64_t id) {
    Waiter *waiter = map64_get(&all->by_id, id);

    if (!waiter || waiter->state != WAITER_UNDER_WAY)
        return;
    waiter->state = WAITER_QUEUED;
    waiter->is_overdue = false;
    set_timer(all, &waiter->timer, RETURN_MS_MAX);
}

void waiters_on_answer(const Unit *unit) {
    Waiters *all = unit->database->waiters;
    Waiter *waiter =
        map64_get(&all->by_id, unit->request.waiter ? unit->request.waiter : unit->call->wait.mark);

    if (!waiter || unit->done.units || waiter->is_new || waiter->has_left ||
        waiter->state != WAITER_QUEUED) {
        dismiss(waiter);
        return;
    }
    waiter->state = WAITER_UNDER_WAY;
    set_timer(all, &waiter->timer, RETURN_MS_MAX);
}

/* ---- waking ---- */

typedef struct Content {
    LineKind kind; /* LINE_KINDS if the key has nothing that a waiter could take */
    uint64_t len;
    EntryId last;
    bool has_failed; /* The waiters are woken, so that their commands get the error. */
} Content;

static Content read_content(Round *round, Slice name) {
    Unit *unit = &round->unit;
    Content content = {.kind = LINE_KINDS};
    CollectionType type = 0;
    Value value;

    round_begin_own_unit(round);
    const bool exists = unit_get(unit, name, &value);
    while (exists && type < COLLECTION_TYPES &&
           !slice_equal(value.type, COLLECTION_TYPE_NAMES[type]))
        type++;
    Collection *collection =
        exists && kind_of(type) != LINE_KINDS ? collection_open(unit, name, type) : nullptr;
    if (collection) {
        content.kind = kind_of(type);
        content.len = collection_len(collection);
        if (type == COLLECTION_STREAM)
            content.last = last_entry_id(collection);
        collections_close(unit);
    }
    content.has_failed = unit_has_failed(unit);
    (void)unit_end(unit);
    return content;
}

static void wake_readers(Line *line, Rank last) {
    for (const HeapPlace *first;
         (first = place_heap_first(&line->asleep)) && rank_is_before(first->rank, last);) {
        answer_wait(waiter_at(first), true);
        dismiss(waiter_at(first));
    }
}

/* The first of the line is woken in any case, since all others wait for it. */
static void wake_takers(Line *line, uint64_t elements) {
    for (Waiter *next; (next = waiter_at(place_heap_first(&line->asleep))) &&
                       (line->awake.len < least(elements, AWAKE_MAX) || next == first_in(line));) {
        answer_wait(next, true);
        await_return(next);
    }
}

static void look_at(Waiters *all, AwaitedKey *key) {
    key->uses++;
    const Content content = read_content(&all->database->round, key->name);

    if (content.has_failed || content.kind == LINE_OF_STREAM)
        wake_readers(&key->lines[LINE_OF_STREAM], content.has_failed
                                                      ? (Rank){UINT64_MAX, UINT64_MAX}
                                                      : (Rank){content.last.ms, content.last.seq});
    for (LineKind kind = LINE_OF_LIST; kind <= LINE_OF_ZSET; kind++) {
        Line *line = &key->lines[kind];
        const uint64_t elements = content.has_failed ? 1 : content.kind == kind ? content.len : 0;
        if (elements && !timer_is_set(&all->gathering))
            wake_takers(line, elements);
        while (!elements && !list_is_empty(&line->held))
            release(CONTAINER_OF(line->held.prev, Waiter, held));
    }
    unref_key(all, key);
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

/* ---- the state ---- */

static void on_gathered(Timer *timer) {
    waiters_look_again(CONTAINER_OF(timer, Waiters, gathering));
}

static void init(ObjectState *state) {
    Waiters *all = CONTAINER_OF(state, Waiters, state);

    list_init(&all->due);
    timer_init(&all->gathering, on_gathered);
}

static void stop(ObjectState *state) {
    waiters_abandon(CONTAINER_OF(state, Waiters, state));
}

static void done(ObjectState *state) {
    Waiters *all = CONTAINER_OF(state, Waiters, state);

    all->database->waiters = nullptr;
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

/* A waiter that has blocked before this server led is the first of many, which come in any order.
 */
static void gather_if_older(Waiters *all, int64_t arrival_ns) {
    const int64_t first_ns = all->database->first_arrival_ns;

    if (all->has_gathered || (first_ns && arrival_ns >= first_ns))
        return;
    all->has_gathered = true;
    set_timer(all, &all->gathering, GATHER_MS);
}

void waiters_run_wait(ApiCall *call, Stream *stream, const ObjectMessage *message) {
    Waiters *all = waiters_of(stream);
    WaitRequest request;
    uint64_t type, count;
    Slice name;
    Rank seen;

    if (!wait_request_parse(message->body, &request) || !packed_read_u64(&request.keys, &type) ||
        !packed_read_u64(&request.keys, &count) || kind_of(type) == LINE_KINDS ||
        count > BLOCKING_KEYS_MAX) {
        object_answer(call, (ObjectResult){OBJECT_INVALID, LIT("the wait is malformed")}, nullptr);
        return;
    }
    dismiss(map64_get(&all->by_id, request.waiter));
    Waiter *waiter = add_waiter(all, &request, kind_of(type), count, request.keys.len);
    if (waiter) {
        waiter->call = call;
        waiter->is_renewed = request.hold_ms > SLEEP_MS_MAX;
        for (; count && blocking_read_key(&request.keys, &name, &seen.major, &seen.minor); count--)
            take_place(waiter, name, type == COLLECTION_STREAM ? seen : waiter->arrival);
        set_timer(all, &waiter->timer, least(request.hold_ms, SLEEP_MS_MAX));
        gather_if_older(all, request.arrival_ns);
    } else {
        object_answer(call, (ObjectResult){.status = OBJECT_FULL}, nullptr);
    }
    ask_for_look(all);
}

void waiters_run_leave(ApiCall *call, Stream *stream, const ObjectMessage *message) {
    Waiters *all = waiters_of(stream);
    Slice body = message->body;
    uint64_t id;
    Waiter *waiter = packed_read_u64(&body, &id) ? map64_get(&all->by_id, id) : nullptr;

    if (waiter && waiter->state >= WAITER_QUEUED) {
        waiter->has_left = true;
        release(waiter);
    } else {
        dismiss(waiter);
    }
    ask_for_look(all);
    object_answer(call, (ObjectResult){0}, nullptr);
}
