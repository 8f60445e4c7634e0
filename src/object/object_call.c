/* A call at its origin: tries it until it has an answer, or must not be tried again. */
#include "object/object_call.h"

#include "base/limits.h"
#include "base/mem.h"
#include "catalog/route/call_route.h"
#include "io/memory_share.h"
#include "object/bucket/rules_call.h"
#include "object/call_admission.h"
#include "object/object_fence.h"
#include "object/object_memory.h"
#include "object/object_service.h"

#define LEADER_WAIT_NS ((uint64_t)4 * NS_PER_S)
#define PAUSE_NS       ((uint64_t)20 * NS_PER_MS)

/* Then a write is given up. The last of its deadlines is over two minutes away. */
enum { MISSED_DEADLINES_MAX = 6 };
/* A call in a slot waits anew for a leader so often, and any other call once. */
constexpr unsigned SLOT_INTERRUPTIONS_MAX = 4;

/* ---- messages ---- */

static Slice copy_to(char **at, Slice bytes) {
    const Slice copy = slice_from(*at, bytes.len);
    if (bytes.len)
        memcpy(*at, bytes.ptr, bytes.len);
    *at += bytes.len;
    return copy;
}

void kept_message_init(KeptMessage *kept, Slice text, const ObjectMessage *message) {
    const ObjectMessage from = message ? *message : (ObjectMessage){0};
    const size_t list_bytes = from.chunk_count * sizeof(ObjectChunk);
    size_t size = list_bytes + text.len + from.body.len;

    *kept = (KeptMessage){0};
    if (size == 0)
        return;
    for (size_t i = 0; i < from.chunk_count; i++)
        size += from.chunks[i].owner ? 0 : from.chunks[i].bytes.len;
    kept->store = shared_new(size);
    ObjectChunk *chunks = (void *)shared_bytes(kept->store);
    char *at = shared_bytes(kept->store) + list_bytes;
    for (size_t i = 0; i < from.chunk_count; i++) {
        const ObjectChunk *chunk = &from.chunks[i];
        chunks[i] = chunk->owner ? *chunk : (ObjectChunk){copy_to(&at, chunk->bytes), kept->store};
        shared_ref(chunks[i].owner);
    }
    kept->text = copy_to(&at, text);
    kept->message = (ObjectMessage){copy_to(&at, from.body), chunks, from.chunk_count};
}

void kept_message_done(KeptMessage *kept) {
    for (size_t i = 0; i < kept->message.chunk_count; i++)
        shared_unref(kept->message.chunks[i].owner);
    shared_unref(kept->store);
    *kept = (KeptMessage){0};
}

OpenCall *open_call_new(JetStream *js, const Account *account, const ObjectVerb *verb, Slice stream,
                        const ObjectMessage *request) {
    OpenCall *open = mem_alloc(sizeof *open);

    *open = (OpenCall){.origin = js->home, .account = account_index(account), .verb = verb};
    link_init(&open->link);
    kept_message_init(&open->request, stream, request);
    open->memory_bytes = call_memory_bytes(verb, request);
    object_memory_take(POOL_CALLS, open->memory_bytes);
    return open;
}

static size_t counted_answer_bytes(const Attempt *attempt) {
    const size_t bytes = attempt->answer.message.body.len;
    return bytes >= SHARE_LARGE_BLOCK_BYTES ? bytes : 0;
}

static void forget_answer(Attempt *attempt) {
    if (counted_answer_bytes(attempt))
        memory_share_give(SHARE_ANSWERS, counted_answer_bytes(attempt));
    kept_message_done(&attempt->answer);
}

void open_call_free(OpenCall *open) {
    if (open->waiter)
        open->waiter->open = NULL;
    list_remove(&open->link);
    kept_message_done(&open->request);
    forget_answer(&open->attempt);
    answer_ahead_forget(open);
    object_memory_give(POOL_CALLS, open->memory_bytes);
    mem_free(open);
}

void open_call_note(OpenCall *open, AttemptEnd end, ObjectResult result,
                    const ObjectMessage *answer) {
    Attempt *attempt = &open->attempt;

    forget_answer(attempt);
    kept_message_init(&attempt->answer, result.reason, answer);
    if (counted_answer_bytes(attempt))
        memory_share_take(SHARE_ANSWERS, counted_answer_bytes(attempt));
    attempt->end = end;
    attempt->status = result.status;
}

const WriteHistory *object_call_history(const ApiCall *call) {
    return &((const OpenCall *)call->cookie)->history;
}

const ObjectMessage *object_call_request(const ApiCall *call) {
    return &((const OpenCall *)call->cookie)->request.message;
}

WriteId object_write_id(Slice text) {
    WriteId id = {0};
    Digests digests;

    digests_of(text, DIGEST_BIT(DIGEST_SHA256), &digests);
    for (size_t i = 0; i < sizeof id.high; i++) {
        id.high = id.high << 8 | digests.bytes[DIGEST_SHA256][i];
        id.low = id.low << 8 | digests.bytes[DIGEST_SHA256][sizeof id.high + i];
    }
    return id;
}

/* ---- whether calls can be made ---- */

/* Else the level may be on its way: the cluster is new, or this server has just started. */
static bool is_level_held_back(const JetStream *js, unsigned wanted) {
    uint64_t number;
    void *value;

    if (jetstream_allowed_level(js->options) < wanted)
        return true;
    for (size_t at = 0; !js->is_starting && map64_next(&js->servers, &at, &number, &value);) {
        const uint64_t level = atomic_count_get(&((const RemoteServer *)value)->level);
        if (level && level < wanted)
            return true;
    }
    return false;
}

static ObjectResult check_service(const JetStream *js, size_t account, const BucketKind *kind) {
    Buf text = {0};

    if (!js->options->account_is_enabled[account])
        return (ObjectResult){OBJECT_UNSUPPORTED, LIT("JetStream is not enabled for the account")};
    if (jetstream_has_level(js, kind->level))
        return (ObjectResult){0};
    buf_printf(&text, "%.*s needs ", SLICE_ARG(kind->protocol));
    jetstream_write_missing_level(js, kind->level, &text);
    const Slice reason = arena_copy(js->home->turn, buf_slice(&text));
    buf_done(&text);
    return (ObjectResult){
        is_level_held_back(js, kind->level) ? OBJECT_UNSUPPORTED : OBJECT_NOT_DONE, reason};
}

/* ---- the end of an attempt ---- */

static void finish(ObjectCalls *calls, OpenCall *open, ObjectResult result,
                   const ObjectMessage *answer) {
    ObjectCall *waiter = open->waiter;

    if (open->verb->uses_slots)
        vec_push(&calls->free_slots, open->id.high);
    open->waiter = NULL;
    if (waiter) {
        waiter->open = NULL;
        waiter->history = open->history;
        waiter->done(waiter, result, answer);
    }
    open_call_free(open);
}

static void finish_cancelled(ObjectCalls *calls, OpenCall *open) {
    finish(calls, open, (ObjectResult){0}, NULL);
}

static void try_soon(ObjectCalls *calls, OpenCall *open) {
    list_push_back(&calls->due, &open->link);
    worker_run_this_turn(calls->js->home, &calls->task);
}

static void try_later(ObjectCalls *calls, OpenCall *open) {
    Worker *home = calls->js->home;

    list_push_back(&calls->pausing, &open->link);
    if (!timer_is_set(&calls->pause_timer))
        timer_set(home, &calls->pause_timer, home->now_ns + PAUSE_NS);
}

static void give_up(ObjectCalls *calls, OpenCall *open) {
    const bool has_reason = open->attempt.end == ATTEMPT_UNLED && open->attempt.answer.text.len;
    ObjectResult result = {OBJECT_NOT_DONE, has_reason ? open->attempt.answer.text
                                                       : LIT("the bucket has no leader")};

    if (open->history.may_have_stored)
        result = (ObjectResult){OBJECT_OUTCOME_UNKNOWN,
                                LIT("the bucket's leader was lost before it confirmed the write")};
    open->is_given_up = true;
    if (fence_is_pending(open))
        try_later(calls, open);
    else
        finish(calls, open, result, &(ObjectMessage){0});
}

static bool may_repeat(const OpenCall *open) {
    const VerbKind kind = open->verb->kind;

    if (!open->history.may_have_stored)
        return true;
    return kind == VERB_COMMITS ? open_call_is_fenced(open) : kind != VERB_CHUNKS;
}

/* The leader lives, and has sent its clock. */
static void on_expired(ObjectCalls *calls, OpenCall *open) {
    open->deadline_ns = calls->js->home->now_ns + LEADER_WAIT_NS;
    open->missed_deadlines += open->attempt.fence.deadline_ns != 0;
    if (open->missed_deadlines == MISSED_DEADLINES_MAX)
        give_up(calls, open);
    else if (fence_holds_repeat(open))
        try_later(calls, open);
    else
        try_soon(calls, open);
}

static void on_unanswered(ObjectCalls *calls, OpenCall *open) {
    const Attempt *attempt = &open->attempt;
    const uint64_t now_ns = calls->js->home->now_ns;
    const bool was_at_follower = attempt->group && !attempt->led_ns;
    const bool has_expired = attempt->end == ATTEMPT_EXPIRED;

    if (attempt->has_proposed && !open->history.may_have_stored) {
        open->history.may_have_stored = true;
        open->history.receipts_end = attempt->receipts_end;
    }
    /* The time that it has spent with a leader does not count, but only so often, so that it ends.
     */
    if (attempt->end != ATTEMPT_UNLED && !has_expired && !was_at_follower &&
        open->interruptions < (open_call_has_slot(open) ? SLOT_INTERRUPTIONS_MAX : 1)) {
        open->interruptions++;
        open->deadline_ns = now_ns + LEADER_WAIT_NS;
    }
    if (was_at_follower)
        try_soon(calls, open);
    else if (!may_repeat(open) || (!has_expired && now_ns >= open->deadline_ns))
        give_up(calls, open);
    else if (has_expired)
        on_expired(calls, open);
    else
        try_later(calls, open);
}

/* Such an answer says nothing about an earlier attempt. */
static bool is_inconclusive(ObjectStatus status) {
    return status == OBJECT_NOT_DONE || status == OBJECT_OUTCOME_UNKNOWN ||
           status == OBJECT_READ_ONLY || status == OBJECT_UNSUPPORTED;
}

static void on_returned(Worker *here, Mail *mail) {
    OpenCall *open = CONTAINER_OF(mail, OpenCall, mail);
    ObjectCalls *calls = here->jetstream->objects;
    const Attempt *attempt = &open->attempt;
    const ObjectMessage answer = answer_ahead_put_in(open, attempt->answer.message);

    if (open->asker)
        object_remote_answer(open);
    else if (open->is_cancelled)
        finish_cancelled(calls, open);
    else if (attempt->end != ATTEMPT_ANSWERED && open->verb == &ANSWER_AHEAD_VERB)
        give_up(calls, open);
    else if (attempt->end != ATTEMPT_ANSWERED)
        on_unanswered(calls, open);
    else if (open->history.may_have_stored && is_inconclusive(attempt->status))
        give_up(calls, open);
    else
        finish(calls, open, (ObjectResult){attempt->status, attempt->answer.text}, &answer);
}

static void send_back(Worker *here, OpenCall *open) {
    open->mail.arrive = on_returned;
    worker_post(here, open->origin, &open->mail);
}

void open_call_on_end(ApiCall *call) {
    OpenCall *open = call->cookie;

    list_remove(&open->link);
    if (call->js->objects)
        send_back(call->home, open);
    else /* the workers are joined, and take no more mail */
        open_call_free(open);
}

/* ---- its beginning ---- */

static void begin_attempt(JetStream *js, OpenCall *open) {
    ObjectResult refusal = check_service(js, open->account, verb_bucket_kind(open->verb));
    const bool is_first = !open->was_tried;

    forget_answer(&open->attempt);
    open->attempt = (Attempt){0};
    open->was_tried = true;
    if (!open->history.may_have_stored && jetstream_has_level(js, RECOVERY_LEVEL))
        open->history.id = open->id;
    /* All attempts that may have stored must look for their receipt in the same place. */
    if (open_call_has_slot(open) || (open->verb->uses_slots && !open->history.may_have_stored &&
                                     jetstream_has_level(js, SECOND_REDIS_LEVEL)))
        open->history.slot_attempt = ++js->objects->last_serial;
    if (!refusal.status && open->request.text.len > LIMIT_NAME_BYTES)
        refusal.status = OBJECT_NO_BUCKET;
    if (refusal.status) {
        open_call_note(open, refusal.status == OBJECT_NOT_DONE ? ATTEMPT_UNLED : ATTEMPT_ANSWERED,
                       refusal, NULL);
        send_back(js->home, open);
        return;
    }
    ApiCall *call = object_dispatch_make(js, open);
    call->held_until_ns = open->deadline_ns > js->home->now_ns ? open->deadline_ns : 0;
    if (is_first && open->verb->kind == VERB_READS_REPLICA)
        object_dispatch_to_replica(call);
    else if (open->verb->kind == VERB_CATALOG)
        api_move(call, js->home->all[0]);
    else
        api_run(call);
}

static void on_task(Task *task) {
    ObjectCalls *calls = CONTAINER_OF(task, ObjectCalls, task);

    for (Link *link; (link = list_pop_front(&calls->due)) != NULL;) {
        OpenCall *open = CONTAINER_OF(link, OpenCall, link);
        if (open->is_cancelled)
            finish_cancelled(calls, open);
        else if (open->is_given_up)
            give_up(calls, open);
        else
            begin_attempt(calls->js, open);
    }
}

static void on_pause_over(Timer *timer) {
    ObjectCalls *calls = CONTAINER_OF(timer, ObjectCalls, pause_timer);

    for (Link *link; (link = list_pop_front(&calls->pausing)) != NULL;)
        try_soon(calls, CONTAINER_OF(link, OpenCall, link));
}

static WriteId take_slot(ObjectCalls *calls) {
    const uint64_t slot =
        calls->free_slots.len ? vec_pop(&calls->free_slots) : rand_u64(&calls->js->home->rand);
    return (WriteId){slot, ++calls->last_serial};
}

/* The call leaves by a task, so that no verb runs inside its sender. */
void object_call_send(ObjectCall *call, const ObjectAccess *access, const ObjectVerb *verb,
                      const ObjectMessage *request) {
    JetStream *js = access->js;

    ASSERT_HOME(js);
    ASSERT(!call || !call->open);
    if (!js->objects)
        return;
    const Slice stream = access->bucket.len || verb->kind != VERB_CATALOG
                             ? verb_bucket_kind(verb)->stream_name(js->home->turn, access->bucket)
                             : (Slice){0};
    OpenCall *open = open_call_new(js, access->account, verb, stream, request);
    open->waiter = call;
    if (verb_needs_fence(verb) && access->author.len)
        author_text_parse(access->author, &open->author);
    else if (verb_needs_fence(verb))
        author_text_write(&open->author, (Author){.kind = AUTHOR_SERVER});
    if (verb->uses_slots) {
        open->id = take_slot(js->objects);
    } else if (verb_needs_fence(verb) && access->request_id.len) {
        open->id = object_write_id(access->request_id);
    } else if (verb_needs_fence(verb)) {
        open->id.high = rand_u64(&js->home->rand);
        open->id.low = rand_u64(&js->home->rand);
    }
    open->deadline_ns = js->home->now_ns + LEADER_WAIT_NS;
    if (call)
        call->open = open;
    try_soon(js->objects, open);
}

void object_call_repeat(ObjectCall *call, const ObjectAccess *access, const ObjectVerb *verb,
                        const ObjectMessage *request) {
    object_call_send(call, access, verb, request);
    if (call->open)
        call->open->history = call->history;
}

void object_call_move(ObjectCall *to, ObjectCall *from) {
    to->open = from->open;
    from->open = NULL;
    if (to->open)
        to->open->waiter = to;
}

void object_call_detach(ObjectCall *call) {
    if (call->open)
        call->open->waiter = NULL;
    call->open = NULL;
}

void object_call_cancel(ObjectCall *call) {
    if (call->open)
        call->open->is_cancelled = true;
    object_call_detach(call);
}

/* ---- set-up ---- */

void object_service_init(JetStream *js) {
    ObjectCalls *calls = js->objects = mem_zalloc(sizeof *calls);

    calls->js = js;
    list_init(&calls->due);
    list_init(&calls->pausing);
    task_init(&calls->task, on_task);
    timer_init(&calls->pause_timer, on_pause_over);
    object_remote_init(calls);
}

void object_service_done(JetStream *js) {
    ObjectCalls *calls = js->objects;

    if (!calls)
        return;
    rules_calls_done(&calls->rules);
    js->objects = NULL;
    object_remote_done(calls);
    for (Link *link;
         (link = list_pop_front(&calls->due)) || (link = list_pop_front(&calls->pausing));)
        open_call_free(CONTAINER_OF(link, OpenCall, link));
    task_cancel(&calls->task);
    timer_cancel(js->home, &calls->pause_timer);
    vec_done(&calls->free_slots);
    mem_free(calls);
}
