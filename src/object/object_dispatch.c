/* A call where it has arrived: checks the bucket, runs the verb, and takes its answer. */
#include "catalog/route/call_route.h"
#include "catalog/route/read_route.h"
#include "catalog/route/stream_route.h"
#include "object/object_fence.h"
#include "object/object_service.h"
#include "stream/consumer/consumer_stream.h"
#include "stream/message/stream_wait.h"
#include "stream/write/object/object_state.h"
#include "stream/write/object/slot_receipts.h"
#include "stream/write/stream_write.h"

/* A stream without subscriptions does not tell when its congestion ends. */
#define QUEUE_LOOK_NS ((uint64_t)100 * NS_PER_MS)

static void run_at_leader(ApiCall *call);
static void run_at_catalog(ApiCall *call);
static void on_error(ApiCall *call, ApiError error);

#define ENDPOINT(scope_, run_, flags_)                                                             \
    {.scope = (scope_),                                                                            \
     .flags = API_QUIET | API_UNAUDITED | (flags_),                                                \
     .run = (run_),                                                                                \
     .on_error = on_error,                                                                         \
     .on_end = open_call_on_end,                                                                   \
     .send = object_remote_send,                                                                   \
     .on_applied = object_store_on_applied,                                                        \
     .on_refused = object_store_on_refused}
static const ApiEndpoint at_stream = ENDPOINT(API_STREAM, run_at_leader, 0),
                         at_stream_or_cut_off =
                             ENDPOINT(API_STREAM, run_at_leader, API_READS_CUT_OFF),
                         at_catalog = ENDPOINT(API_CATALOG, run_at_catalog, 0);

ApiCall *object_dispatch_make(JetStream *js, OpenCall *open) {
    ApiCall *call = api_call_make(js->api, bus_account(js->home->bus, open->account),
                                  open->verb->kind == VERB_CATALOG ? &at_catalog
                                  : open->verb->runs_cut_off       ? &at_stream_or_cut_off
                                                                   : &at_stream,
                                  OBJECT_CALL_SUBJECT, open->request.text, (Slice){0}, (Slice){0});
    call->cookie = open;
    call->author = open->author;
    return call;
}

const ObjectVerb *object_verb_by_name(Slice name) {
    const ObjectVerb *const *const tables[] = {OBJECT_READ_VERBS, OBJECT_WRITE_VERBS,
                                               OBJECT_UPLOAD_VERBS, OBJECT_BUCKET_VERBS,
                                               REDIS_VERBS};

    for (size_t i = 0; i < sizeof tables / sizeof tables[0]; i++)
        for (const ObjectVerb *const *verb = tables[i]; *verb; verb++)
            if (slice_equal((*verb)->name, name))
                return *verb;
    return slice_equal(ANSWER_AHEAD_VERB.name, name) ? &ANSWER_AHEAD_VERB : NULL;
}

/* ---- answers ---- */

static void end_attempt(ApiCall *call, AttemptEnd end, ObjectResult result) {
    open_call_note(call->cookie, end, result, NULL);
    api_drop(call);
}

void object_abandon(ApiCall *call) {
    end_attempt(call, ATTEMPT_INTERRUPTED, (ObjectResult){0});
}

static uint64_t receipts_end_for(const OpenCall *open, const Stream *stream) {
    return open_call_has_slot(open) ? slot_receipts_end(stream) : write_receipts_end(stream);
}

void object_expire(ApiCall *call, const Stream *stream) {
    Attempt *attempt = &((OpenCall *)call->cookie)->attempt;

    attempt->led_ns = stream->led_ns;
    attempt->receipts_end = receipts_end_for(call->cookie, stream);
    end_attempt(call, ATTEMPT_EXPIRED, (ObjectResult){0});
}

/* Errors of the routing. */
static void on_error(ApiCall *call, ApiError error) {
    if (error.code == JSStreamNotFoundErr)
        end_attempt(call, ATTEMPT_ANSWERED, (ObjectResult){.status = OBJECT_NO_BUCKET});
    else if (error.code == JSStreamOfflineReasonErrF)
        end_attempt(call, ATTEMPT_UNLED,
                    (ObjectResult){OBJECT_NOT_DONE,
                                   LIT("the bucket is offline, as its only replica is damaged")});
    else
        end_attempt(call, ATTEMPT_UNLED, (ObjectResult){0});
}

bool attempt_still_leads(const Attempt *attempt, const Stream *stream) {
    return stream && stream->is_started && stream->led_ns == attempt->led_ns;
}

void object_answer(ApiCall *call, ObjectResult result, const ObjectMessage *answer) {
    OpenCall *open = call->cookie;
    Attempt *attempt = &open->attempt;
    Stream *stream = attempt->group ? map64_get(&call->js->streams, attempt->group) : NULL;
    const bool is_unsure =
        result.status == OBJECT_NOT_DONE || result.status == OBJECT_OUTCOME_UNKNOWN;
    const bool needs_majority = verb_may_write(open->verb) && !attempt->has_proposed && !is_unsure;

    attempt->has_proposed |= result.status == OBJECT_OUTCOME_UNKNOWN;
    if (!call->js->objects || (attempt->group && (is_unsure || needs_majority) &&
                               !attempt_still_leads(attempt, stream))) {
        object_abandon(call);
        return;
    }
    open_call_note(open, ATTEMPT_UNCONFIRMED, result, answer);
    if (needs_majority && stream && stream_confirm_lead(stream, call))
        return;
    attempt->end = ATTEMPT_ANSWERED;
    api_drop(call);
}

/* ---- the verb ---- */

static void run_verb(ApiCall *call, Stream *stream) {
    OpenCall *open = call->cookie;
    const ObjectResult refusal =
        verb_bucket_kind(open->verb)->check(stream, verb_needs_writable_bucket(open->verb));

    if (refusal.status) {
        end_attempt(call, ATTEMPT_ANSWERED, refusal);
        return;
    }
    open->attempt.group = stream->group.id;
    open->attempt.led_ns = stream->is_started ? stream->led_ns : 0;
    open->attempt.entries = stream_entries_given(stream);
    open->attempt.receipts_end = receipts_end_for(open, stream);
    open->verb->run(call, stream, &open->request.message);
}

/* ---- writes that wait for a congested stream, as publishers do ---- */

typedef struct WriteQueue {
    ObjectState state;
    List waits; /* of ApiCall. Their senders limit them */
    DrainWait drain;
    Timer timer;
} WriteQueue;

static void queue_wait(WriteQueue *queue) {
    const Stream *stream = queue->state.stream;
    Worker *home = stream->group.home;

    bus_wait_for_drain(home->bus, &queue->drain);
    timer_set(home, &queue->timer,
              stream_waits_for_room(stream) ? stream_room_due_ns(stream)
                                            : home->now_ns + QUEUE_LOOK_NS);
}

static void queue_pump(WriteQueue *queue) {
    Stream *stream = queue->state.stream;

    while (!list_is_empty(&queue->waits)) {
        if (stream_is_congested(stream) || stream_waits_for_room(stream)) {
            queue_wait(queue);
            return;
        }
        run_verb(CONTAINER_OF(list_pop_front(&queue->waits), ApiCall, wait.link), stream);
    }
}

static void queue_on_drained(DrainWait *drain) {
    queue_pump(CONTAINER_OF(drain, WriteQueue, drain));
}

static void queue_on_timer(Timer *timer) {
    queue_pump(CONTAINER_OF(timer, WriteQueue, timer));
}

static void queue_init(ObjectState *state) {
    WriteQueue *queue = CONTAINER_OF(state, WriteQueue, state);

    list_init(&queue->waits);
    queue->drain.drained = queue_on_drained;
    timer_init(&queue->timer, queue_on_timer);
}

static void queue_stop(ObjectState *state) {
    WriteQueue *queue = CONTAINER_OF(state, WriteQueue, state);

    bus_cancel_wait(&queue->drain);
    timer_cancel(state->stream->group.home, &queue->timer);
    for (Link *link; (link = list_pop_front(&queue->waits)) != NULL;)
        object_abandon(CONTAINER_OF(link, ApiCall, wait.link));
}

static const ObjectStateOps queue_ops = {
    .size = sizeof(WriteQueue), .init = queue_init, .stop = queue_stop};

static void run_write(ApiCall *call, Stream *stream) {
    const OpenCall *open = call->cookie;
    WriteQueue *queue = object_state_get(stream, &queue_ops);
    const bool is_first = list_is_empty(&queue->waits);

    fence_note_arrival(open, stream);
    if (is_first && !stream_waits_for_room(stream) &&
        !(open->request.message.chunk_count && stream_is_congested(stream))) {
        run_verb(call, stream);
        return;
    }
    wait_add(&queue->waits, &call->wait);
    if (is_first)
        queue_wait(queue);
}

/* ---- arrivals ---- */

/* The next start may still find the entry of an earlier attempt (ERR_UNSURE), so the lack of its
 * receipt proves nothing. */
static bool is_outcome_open(const OpenCall *open, const Stream *stream) {
    return open->history.may_have_stored && journal_health(stream->js->journal) == ERR_IO;
}

static unsigned needed_level(const OpenCall *open) {
    return open_call_has_slot(open) ? SECOND_REDIS_LEVEL : verb_bucket_kind(open->verb)->level;
}

/* A deposed leader may lack the receipt, and would replace the answer that has gone ahead of it. */
static bool confirms_lead_for_repeat(ApiCall *call, Stream *stream) {
    const OpenCall *open = call->cookie;

    return open_call_has_slot(open) && open->history.may_have_stored &&
           stream_confirm_lead(stream, call);
}

/* Also after stream_confirm_lead and fence_delays. */
static void run_at_leader(ApiCall *call) {
    OpenCall *open = call->cookie;
    Attempt *attempt = &open->attempt;
    Stream *stream = api_call_stream(call);

    if (attempt->end == ATTEMPT_UNCONFIRMED) {
        if (call->is_lead_confirmed && attempt_still_leads(attempt, stream))
            attempt->end = ATTEMPT_ANSWERED;
        api_drop(call);
    } else if (!stream) {
        on_error(call, api_error(JSStreamNotFoundErr));
    } else if (open->verb->runs_cut_off && stream_is_cut_off_read_replica(stream)) {
        run_verb(call, stream);
    } else if (!stream_is_served(stream) || is_outcome_open(open, stream) ||
               !jetstream_has_level(call->js, needed_level(open))) {
        on_error(call, api_error(JSClusterNotAvailErr));
    } else if (fence_has_expired(open, stream)) {
        object_expire(call, stream);
    } else if ((open->verb->kind == VERB_READS || verb_needs_fence(open->verb)) &&
               (fence_delays(call, stream) || confirms_lead_for_repeat(call, stream))) {
        return;
    } else if (verb_may_write(open->verb)) {
        run_write(call, stream);
    } else if (open->verb->kind != VERB_READS || !stream_confirm_lead(stream, call)) {
        run_verb(call, stream);
    }
}

static void run_at_catalog(ApiCall *call) {
    const OpenCall *open = call->cookie;
    open->verb->run(call, NULL, &open->request.message);
}

static void run_at_replica(ApiCall *call) {
    const StreamRef *ref = jetstream_find(call->js, call->account, call->stream);

    if (ref && ref->stream && !ref->stream->is_started &&
        stream_route(call->js, ref, NEED_HOST) == ROUTE_HERE)
        run_verb(call, ref->stream);
    else
        api_run(call);
}

void object_dispatch_to_replica(ApiCall *call) {
    const StreamRef *ref = jetstream_find(call->js, call->account, call->stream);
    Worker *home = ref ? jetstream_home_of(call->home, ref->group) : call->home;
    const RemoteServer *read_server = read_route_server(call->js, ref);

    if (read_server)
        api_pass_on(call, read_server);
    else if (home == call->home)
        run_at_replica(call);
    else
        api_continue(call, home, run_at_replica);
}
