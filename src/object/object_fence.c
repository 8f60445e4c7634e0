#include "object/object_fence.h"

#include "base/hash.h"
#include "base/mem.h"
#include "stream/message/stream_wait.h"
#include "stream/write/object/object_state.h"

/* From the send to the deadline. It doubles whenever a leader has found it too short. */
#define FENCE_NS ((uint64_t)4 * NS_PER_S)
/* No fence lasts so long (MISSED_DEADLINES_MAX). */
#define FENCE_NS_MAX (64 * FENCE_NS)
/* The allowance for drift would leave an older reading too little of FENCE_NS. */
#define CLOCK_AGE_NS_MAX ((uint64_t)10 * NS_PER_S)
#define ANY_LEADERSHIP   INT64_MIN

enum {
    DRIFT_SHARE = 8,
    CLOCKS_MAX = 1 << 16, /* of one server; then all are forgotten */
};

/* ---- the sender ---- */

typedef struct KnownClock {
    LeaderClock clock;
    uint64_t received_ns; /* by then the leader's clock had reached clock.now_ns */
} KnownClock;

/* The receipts of slots have numbers of their own. */
static uint64_t key_of(const OpenCall *open) {
    return hash_slice(open->request.text) + 2 * open->account + open_call_has_slot(open);
}

void fence_note_clock(Map64 *clocks, const OpenCall *open, LeaderClock clock) {
    KnownClock *known = map64_get(clocks, key_of(open));

    if (!known && clocks->len == CLOCKS_MAX)
        map64_done_with_values(clocks);
    if (!known)
        map64_put(clocks, key_of(open), known = mem_alloc(sizeof *known));
    *known = (KnownClock){clock, clock_mono_ns()};
}

bool fence_is_pending(const OpenCall *open) {
    return clock_mono_ns() < open->lost.deadline_ns;
}

bool fence_holds_repeat(const OpenCall *open) {
    return !open_call_has_slot(open) && fence_is_pending(open);
}

void fence_prepare(const Map64 *clocks, OpenCall *open) {
    const KnownClock *known = map64_get(clocks, key_of(open));
    const uint64_t now_ns = clock_mono_ns();
    Attempt *attempt = &open->attempt;

    attempt->fence = (WriteFence){0};
    if (!known || now_ns - known->received_ns > CLOCK_AGE_NS_MAX)
        return;
    if (fence_holds_repeat(open) &&
        (open->lost.led_ns == known->clock.led_ns || open->lost.led_ns == ANY_LEADERSHIP))
        return;
    attempt->expires_ns = now_ns + (FENCE_NS << open->missed_deadlines);
    const uint64_t span_ns = attempt->expires_ns - known->received_ns;
    attempt->fence =
        (WriteFence){known->clock.led_ns, known->clock.now_ns + span_ns - span_ns / DRIFT_SHARE};
    attempt->receipts_end = known->clock.receipts_end;
}

void fence_note_lost(OpenCall *open) {
    open->lost = (WriteFence){fence_is_pending(open) ? ANY_LEADERSHIP : open->attempt.fence.led_ns,
                              open->attempt.expires_ns};
}

/* ---- the leader ---- */

typedef struct FencedEntries {
    ObjectState state;
    List calls;                /* OpenCall, each with an entry in flight */
    uint64_t due_ns;           /* none has an earlier deadline */
    Map64 repeats;             /* slot -> the slot_attempt of its last repeat */
    uint64_t repeats_until_ns; /* by then all earlier attempts have expired anyway */
} FencedEntries;

static void init(ObjectState *state) {
    list_init(&CONTAINER_OF(state, FencedEntries, state)->calls);
}

static void stop(ObjectState *state) {
    FencedEntries *entries = CONTAINER_OF(state, FencedEntries, state);

    LIST_FOR_EACH(link, &entries->calls) {
        list_remove(link);
    }
    map64_done(&entries->repeats);
}

static const ObjectStateOps OPS = {.size = sizeof(FencedEntries), .init = init, .stop = stop};

/* A caller on this server needs none, as it always learns how its attempt has ended. */
static bool has_fence(const OpenCall *open) {
    return open->asker && open_call_is_fenced(open);
}

static bool is_overtaken(const OpenCall *open, const Stream *stream) {
    const FencedEntries *entries = object_state_find(stream, &OPS);

    return entries && entries->repeats.len && open_call_has_slot(open) &&
           open->history.slot_attempt <
               (uintptr_t)map64_get(&entries->repeats, open->history.id.high);
}

bool fence_has_expired(const OpenCall *open, const Stream *stream) {
    const WriteFence *fence = &open->attempt.fence;
    return has_fence(open) && (fence->led_ns != stream->led_ns ||
                               clock_mono_ns() >= fence->deadline_ns || is_overtaken(open, stream));
}

void fence_note_arrival(const OpenCall *open, Stream *stream) {
    if (!has_fence(open) || !open_call_has_slot(open) || !open->history.may_have_stored)
        return;
    FencedEntries *entries = object_state_get(stream, &OPS);
    if (clock_mono_ns() >= entries->repeats_until_ns)
        map64_done(&entries->repeats);
    entries->repeats_until_ns = clock_mono_ns() + FENCE_NS_MAX;
    map64_put(&entries->repeats, open->history.id.high,
              (void *)(uintptr_t)open->history.slot_attempt);
}

static void note_deadline(FencedEntries *entries, const OpenCall *open) {
    if (open->attempt.fence.deadline_ns < entries->due_ns)
        entries->due_ns = open->attempt.fence.deadline_ns;
}

void fence_note_entry(OpenCall *open, Stream *stream) {
    if (!has_fence(open))
        return;
    FencedEntries *entries = object_state_get(stream, &OPS);
    list_push_back(&entries->calls, &open->link);
    note_deadline(entries, open);
}

bool object_call_has_expired(const ApiCall *call, const Stream *stream) {
    return fence_has_expired(call->cookie, stream);
}

void object_call_begin_entry(ApiCall *call, Stream *stream) {
    fence_note_entry(call->cookie, stream);
}

void object_call_end_entry(ApiCall *call, bool may_count) {
    OpenCall *open = call->cookie;

    list_remove(&open->link);
    open->attempt.has_proposed |= may_count;
}

static bool has_overdue_entry(const Stream *stream) {
    FencedEntries *entries = object_state_find(stream, &OPS);
    const uint64_t now_ns = clock_mono_ns();

    if (!entries || now_ns < entries->due_ns)
        return false;
    entries->due_ns = UINT64_MAX;
    LIST_FOR_EACH(link, &entries->calls) {
        note_deadline(entries, CONTAINER_OF(link, OpenCall, link));
        if (now_ns >= entries->due_ns)
            return true;
    }
    return false;
}

typedef struct Delay {
    StateWait wait;
    ApiCall *call;
} Delay;

static void on_settled(StateWait *wait, WaitEnd end) {
    Delay *delay = CONTAINER_OF(wait, Delay, wait);
    ApiCall *call = delay->call;
    const bool leads = wait->stream->is_started;

    mem_free(delay);
    if (end == WAIT_READY && leads)
        call->endpoint->run(call);
    else
        object_abandon(call);
}

/* An entry that becomes overdue after a call has arrived is concurrent with that call. */
bool fence_delays(ApiCall *call, Stream *stream) {
    Attempt *attempt = &((OpenCall *)call->cookie)->attempt;
    const bool has_arrived = attempt->has_arrived;

    attempt->has_arrived = true;
    if (has_arrived || !stream->group.in_flight || !has_overdue_entry(stream))
        return false;
    Delay *delay = mem_alloc(sizeof *delay);
    *delay =
        (Delay){{.wanted = {.is_settling = true, .counts_held = true}, .done = on_settled}, call};
    if (stream_wait_for_state(stream, &delay->wait, FENCE_NS) != OK) {
        mem_free(delay);
        object_abandon(call);
    }
    return true;
}
