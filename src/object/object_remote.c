/* Calls between servers, on the account's home. A server keeps each call that it passes on until
 * the answer comes back the same way. The other server always answers, so only a lost link or a
 * silent server ends a call early.
 *
 * Another server's write runs at once or goes back: it does not wait here for an election. Its
 * fence (object_fence.h) is valid for one leader only.
 *
 * Only a write in a slot goes on to a third server, with its fence unchanged. So Redis calls can
 * take a detour around a broken link, to a leader that has no successor. */
#include "base/limits.h"
#include "base/mem.h"
#include "base/sort.h"
#include "base/vec.h"
#include "catalog/route/call_route.h"
#include "catalog/route/commit_relay.h"
#include "catalog/route/read_route.h"
#include "journal/raft/replica_status.h"
#include "object/call_admission.h"
#include "object/object_fence.h"
#include "object/object_service.h"

#define WATCH_NS ((uint64_t)100 * NS_PER_MS)
/* A server that has lost the lead and has not reported for so long is given up. */
#define DEPOSED_SILENCE_NS ((uint64_t)2 * NS_PER_S)
/* A Redis call waits so long for the answer of a leader that has been replaced. */
#define REPLACED_WAIT_NS ((uint64_t)200 * NS_PER_MS)
/* After a detour that has found no leader, calls take none for so long. */
#define DETOUR_PAUSE_NS ((uint64_t)500 * NS_PER_MS)
/* A server that lacks the account does not answer. That is no stream's leader, as a rule, but the
 * meta leader, which is asked about unknown streams. */
#define CATALOG_WAIT_NS_MAX ((uint64_t)10 * NS_PER_S)
#define LEADER_WAIT_NS_MAX  ((uint64_t)300 * NS_PER_S)

/* What goes to one server on one lane. Frames wait here while the link is congested: it carries
 * Raft too, and closes when its outbox overflows. */
typedef struct Lane {
    Link link;
    List queue;   /* OpenCall: calls, and answers if Attempt.call is NULL */
    Map64 clocks; /* object_fence.h */
    uint64_t no_detour_until_ns;
    unsigned number;
    Slice server;
    char bytes[];
} Lane;

static Lane *find_lane(const ObjectCalls *calls, Slice server, unsigned number) {
    LIST_FOR_EACH(link, &calls->lanes) {
        Lane *lane = CONTAINER_OF(link, Lane, link);
        if (lane->number == number && slice_equal(lane->server, server))
            return lane;
    }
    return NULL;
}

static Lane *get_lane(ObjectCalls *calls, Slice server, const Account *account) {
    const unsigned number = account_lane(account_name(account));
    Lane *lane = find_lane(calls, server, number);

    if (lane)
        return lane;
    lane = mem_alloc(sizeof *lane + server.len);
    *lane = (Lane){.number = number, .server = slice_from(lane->bytes, server.len)};
    if (server.len)
        memcpy(lane->bytes, server.ptr, server.len);
    list_init(&lane->queue);
    list_push_back(&calls->lanes, &lane->link);
    return lane;
}

Slice object_lane_server(const Lane *lane) {
    return lane->server;
}

/* ---- calls that are passed on ---- */

OpenCall *object_remote_find(const ObjectCalls *calls, Slice server, uint64_t id) {
    OpenCall *open = map64_get(&calls->passed, id);
    return open && slice_equal(open->attempt.lane->server, server) ? open : NULL;
}

/* The outcome of the attempt is noted. */
static void end_passed(ObjectCalls *calls, OpenCall *open) {
    ApiCall *call = open->attempt.call;

    map64_remove(&calls->passed, open->attempt.id);
    open->attempt.call = NULL;
    api_attach(call, calls->js->home);
    api_drop(call);
}

static bool only_asks_for_clock(const OpenCall *open) {
    return open_call_is_fenced(open) && !open->attempt.fence.deadline_ns;
}

static void lose_passed(ObjectCalls *calls, OpenCall *open) {
    const bool is_sent = open->attempt.is_sent;
    const bool may_run = is_sent && !only_asks_for_clock(open);

    open->attempt.has_proposed |= may_run && verb_may_write(open->verb);
    if (may_run && open_call_is_fenced(open))
        fence_note_lost(open);
    open_call_note(open, is_sent ? ATTEMPT_INTERRUPTED : ATTEMPT_UNLED, (ObjectResult){0}, NULL);
    end_passed(calls, open);
}

static int compare_ids(const void *a, const void *b) {
    const uint64_t first = (*(OpenCall *const *)a)->attempt.id,
                   second = (*(OpenCall *const *)b)->attempt.id;
    return (first > second) - (first < second);
}

/* In the order in which they were passed on, which their next attempts keep. */
static void lose_each(ObjectCalls *calls, bool (*is_lost)(const OpenCall *, const void *),
                      const void *cookie) {
    VEC(OpenCall *) lost = {0};
    uint64_t id;
    void *open;

    for (size_t at = 0; map64_next(&calls->passed, &at, &id, &open);)
        if (!is_lost || is_lost(open, cookie))
            vec_push(&lost, open);
    sort_vec(&lost, compare_ids);
    for (size_t i = 0; i < lost.len; i++)
        lose_passed(calls, lost.at[i]);
    vec_done(&lost);
}

static bool is_gone(const RemoteServer *server, uint64_t now_ns) {
    return atomic_count_get(&server->is_lost) || remote_server_is_silent(server, now_ns);
}

/* A Redis call that may be repeated at any moment, and by any way. */
static bool repeats_freely(const OpenCall *open) {
    return open_call_has_slot(open) || (open->verb->kind == VERB_READS && open->verb->buckets);
}

/* The stream's leader has had time to hand over, or to be replaced. */
static bool is_out_of_reach(const JetStream *js, const RemoteServer *server) {
    return js->home->now_ns >= atomic_count_get(&server->reported_ns) + DEPOSED_SILENCE_NS &&
           journal_is_server_away(js->journal, server->number);
}

static bool has_better_way(const OpenCall *open, const StreamRef *ref) {
    const Attempt *attempt = &open->attempt;
    const ApiCall *call = attempt->call;

    return attempt->leader && ref &&
           (is_out_of_reach(call->js, call->remote) ||
            (ref->remote != attempt->leader && !ref->is_unled &&
             call->home->now_ns >= attempt->passed_ns + REPLACED_WAIT_NS));
}

static bool is_orphaned(const OpenCall *open, const void *unused) {
    const ApiCall *call = open->attempt.call;
    const uint64_t now_ns = call->home->now_ns;

    if (open->verb == &ANSWER_AHEAD_VERB)
        return now_ns >= open->attempt.expires_ns;
    const StreamRef *ref = call->endpoint->scope == API_STREAM
                               ? jetstream_find(call->js, call->account, call->stream)
                               : NULL;
    if (is_gone(call->remote, now_ns) || has_better_way(open, ref) ||
        now_ns >= open->attempt.passed_ns + (ref ? LEADER_WAIT_NS_MAX : CATALOG_WAIT_NS_MAX))
        return true;
    return ref && ref->remote != call->remote &&
           now_ns >= atomic_count_get(&call->remote->reported_ns) + DEPOSED_SILENCE_NS;
}

static void on_watch(Timer *timer) {
    ObjectCalls *calls = CONTAINER_OF(timer, ObjectCalls, watch_timer);
    Worker *home = calls->js->home;

    lose_each(calls, is_orphaned, NULL);
    if (calls->passed.len)
        timer_set(home, timer, home->now_ns + WATCH_NS);
}

/* ---- frames out ---- */

static bool fits_frame(const ObjectMessage *message) {
    size_t size = message->body.len;

    for (size_t i = 0; i < message->chunk_count; i++)
        size += message->chunks[i].bytes.len + sizeof(uint32_t);
    return message->chunk_count <= OBJECT_WIRE_CHUNKS_MAX && size <= LIMIT_PAYLOAD_BYTES;
}

static const ObjectResult too_large = {OBJECT_TOO_LARGE,
                                       LIT("it is too large to be sent between servers")};

static RemoteOffer offer(JetStream *js, Account *account, const Lane *lane, RemoteRequest request,
                         const ObjectFrame *frame, bool insists) {
    const ObjectMessage *message = &frame->message;
    RemotePiece *pieces = arena_alloc(js->home->turn, message->chunk_count * sizeof *pieces);
    Buf head = {0};

    if (!js->remote_ops || !js->remote_ops->offer)
        return OFFER_NO_LINK;
    for (size_t i = 0; i < message->chunk_count; i++)
        pieces[i] = (RemotePiece){message->chunks[i].bytes, message->chunks[i].owner};
    if (js->owed_commits.len)
        commit_relay_flush(js, account, lane->server);
    object_frame_write_head(&head, frame);
    request.subject = OBJECT_CALL_SUBJECT;
    request.payload = buf_slice(&head);
    const RemoteOffer outcome =
        js->remote_ops->offer(js->remote_ops->cookie, account, lane->server, &request, pieces,
                              message->chunk_count, insists);
    buf_done(&head);
    return outcome;
}

static RemoteOffer offer_call(JetStream *js, const Lane *lane, const OpenCall *open, bool insists) {
    const ApiCall *call = open->attempt.call;
    const RemoteRequest request = {.author = slice_from(open->author.bytes, open->author.len),
                                   .catalog_index = call->catalog_index,
                                   .stage = (uint8_t)call->stage,
                                   .hops = (uint8_t)(call->hops + 1)};
    const ObjectMessage empty = {0};
    const ObjectFrame frame = {.id = open->attempt.id,
                               .verb = open->verb->name,
                               .stream = open->request.text,
                               .history = open->history,
                               .fence = open->attempt.fence,
                               .message =
                                   only_asks_for_clock(open) ? empty : open->request.message};

    return offer(js, call->account, lane, request, &frame, insists);
}

static RemoteOffer offer_answer(JetStream *js, const Lane *lane, const OpenCall *open,
                                bool insists) {
    const Attempt *attempt = &open->attempt;
    const bool has_clock = open_call_is_fenced(open) && attempt->led_ns;
    const ObjectFrame frame = {
        .is_answer = true,
        .id = open->asker_id,
        .clock = has_clock ? (LeaderClock){attempt->led_ns, clock_mono_ns(), attempt->receipts_end}
                           : attempt->clock,
        .end = attempt->end,
        .has_proposed = attempt->has_proposed,
        .result = {attempt->status, attempt->answer.text},
        .message = attempt->answer.message};

    return offer(js, bus_account(js->home->bus, open->account), lane, (RemoteRequest){0}, &frame,
                 insists);
}

/* insists: the first frame goes even if others have filled the link again. */
static void lane_pump(ObjectCalls *calls, Lane *lane, bool insists) {
    for (; !list_is_empty(&lane->queue); insists = false) {
        OpenCall *open = CONTAINER_OF(lane->queue.next, OpenCall, link);
        const bool is_call = open->attempt.call != NULL;
        if (is_call && open_call_is_fenced(open) && !open->asker)
            fence_prepare(&lane->clocks, open);
        const RemoteOffer outcome =
            (is_call ? offer_call : offer_answer)(calls->js, lane, open, insists);

        if (outcome == OFFER_CONGESTED)
            return;
        list_remove(&open->link);
        if (!is_call) /* without a link its asker has given it up */
            open_call_free(open);
        else if (outcome == OFFER_NO_LINK)
            lose_passed(calls, open);
        else
            open->attempt.is_sent = true;
    }
}

static void lane_add(ObjectCalls *calls, Lane *lane, OpenCall *open) {
    const bool is_first = list_is_empty(&lane->queue);

    list_push_back(&lane->queue, &open->link);
    if (is_first)
        lane_pump(calls, lane, false);
}

static void pass(ObjectCalls *calls, ApiCall *call, Lane *lane) {
    OpenCall *open = call->cookie;
    Worker *home = call->home;

    api_detach(call);
    open->attempt.call = call;
    open->attempt.lane = lane;
    open->attempt.id = ++calls->last_id;
    open->attempt.passed_ns = home->now_ns;
    map64_put(&calls->passed, open->attempt.id, open);
    if (!timer_is_set(&calls->watch_timer))
        timer_set(home, &calls->watch_timer, home->now_ns + WATCH_NS);
    lane_add(calls, lane, open);
}

void object_remote_send_back(ApiCall *call) {
    if (call->js->objects)
        pass(call->js->objects, call, ((OpenCall *)call->cookie)->attempt.lane);
    else
        object_abandon(call);
}

static Lane *lane_to(ObjectCalls *calls, const RemoteServer *server, const Account *account) {
    return get_lane(calls, remote_server_name(server), account);
}

/* Any server that this one hears, or else the leader itself. */
static const RemoteServer *choose_detour(JetStream *js, const RemoteServer *leader) {
    const RemoteServer *chosen = leader;
    uint64_t number, count = 0;
    void *server;

    for (size_t at = 0; map64_next(&js->servers, &at, &number, &server);)
        if (remote_server_is_online(server, js->home->now_ns) &&
            !journal_is_server_away(js->journal, (uint32_t)number) &&
            rand_below(&js->home->rand, ++count) == 0)
            chosen = server;
    return chosen;
}

static void choose_way(ObjectCalls *calls, ApiCall *call) {
    OpenCall *open = call->cookie;
    JetStream *js = call->js;
    const StreamRef *ref = jetstream_find(js, call->account, call->stream);

    if (!ref || ref->remote != call->remote)
        return;
    open->attempt.leader = call->remote;
    if (!open->asker && is_out_of_reach(js, call->remote) &&
        jetstream_has_level(js, SECOND_REDIS_LEVEL) &&
        js->home->now_ns >= lane_to(calls, call->remote, call->account)->no_detour_until_ns)
        call->remote = choose_detour(js, call->remote);
}

void object_remote_send(ApiCall *call) {
    ObjectCalls *calls = call->js->objects;
    OpenCall *open = call->cookie;
    Worker *home = call->home;

    if (calls && repeats_freely(open))
        choose_way(calls, call);
    if (!calls || open->attempt.group) { /* its verb has run: only the origin may repeat that */
        object_abandon(call);
    } else if (is_gone(call->remote, home->now_ns) || call->hops + 1 >= REMOTE_HOPS_MAX ||
               (open->asker && verb_may_write(open->verb) && !open_call_has_slot(open)) ||
               (open->attempt.leader && is_out_of_reach(call->js, call->remote)) ||
               !jetstream_has_level(call->js, OBJECTS_LEVEL)) {
        api_reply_error(call, api_error(JSClusterNotAvailErr));
    } else if (!fits_frame(&open->request.message)) {
        object_answer(call, too_large, NULL);
    } else {
        pass(calls, call, lane_to(calls, call->remote, call->account));
    }
}

void object_remote_answer(OpenCall *open) {
    if (!fits_frame(&open->attempt.answer.message))
        open_call_note(open, ATTEMPT_ANSWERED, too_large, NULL);
    lane_add(open->origin->jetstream->objects, open->asker, open);
}

/* ---- frames in ---- */

static void on_answer(ObjectCalls *calls, Slice sender, const ObjectFrame *frame) {
    OpenCall *open = object_remote_find(calls, sender, frame->id);

    if (!open)
        return;
    open->attempt.has_proposed |= frame->has_proposed;
    open->attempt.clock = frame->clock;
    if (frame->clock.now_ns)
        fence_note_clock(&open->attempt.lane->clocks, open, frame->clock);
    /* A server in between may have lost the attempt. */
    if (frame->end == ATTEMPT_INTERRUPTED && frame->has_proposed && open_call_has_slot(open))
        fence_note_lost(open);
    const ApiCall *call = open->attempt.call;
    if (frame->end == ATTEMPT_UNLED && open->attempt.leader && open->attempt.leader != call->remote)
        lane_to(calls, open->attempt.leader, call->account)->no_detour_until_ns =
            call->home->now_ns + DETOUR_PAUSE_NS;
    open_call_note(open, frame->end == ATTEMPT_UNCONFIRMED ? ATTEMPT_INTERRUPTED : frame->end,
                   frame->result, &frame->message);
    end_passed(calls, open);
}

void object_remote_answer_at_once(OpenCall *open, ObjectResult result) {
    open_call_note(open, ATTEMPT_ANSWERED, result, NULL);
    kept_message_done(&open->request); /* the answer may have to wait for the link */
    object_remote_answer(open);
}

static void on_call(JetStream *js, Account *account, const RemoteRequest *request,
                    const ObjectFrame *frame) {
    const ObjectVerb *verb = object_verb_by_name(frame->verb);
    OpenCall *open = open_call_new(js, account, verb, frame->stream, &frame->message);

    open->asker = get_lane(js->objects, request->sender, account);
    open->asker_id = frame->id;
    author_text_parse(request->author, &open->author);
    open->history = frame->history;
    open->attempt.fence = frame->fence;
    if (!verb || request->stage >= API_STAGES) {
        object_remote_answer_at_once(
            open,
            (ObjectResult){OBJECT_UNSUPPORTED, LIT("the bucket's leader needs a newer release")});
        return;
    }
    if (verb == &ANSWER_AHEAD_VERB) {
        answer_ahead_on_call(js, open);
        return;
    }
    const ObjectResult refusal = call_check_memory(verb, open->memory_bytes);
    if (refusal.status) {
        object_remote_answer_at_once(open, refusal);
        return;
    }
    ApiCall *call = object_dispatch_make(js, open);
    call->catalog_index = request->catalog_index;
    call->stage = (ApiStage)request->stage;
    call->hops = request->hops;
    /* For an unknown stream the meta leader has to ask a majority, which is a wait too. */
    if (verb_may_write(verb) && jetstream_find(js, account, frame->stream))
        call->held_until_ns = js->home->now_ns;
    if (verb->kind == VERB_CATALOG)
        api_move(call, js->home->all[0]);
    else if (verb->kind == VERB_READS_REPLICA &&
             read_route_is_here(js, jetstream_find(js, account, frame->stream)))
        object_dispatch_to_replica(call);
    else
        api_run(call);
}

void object_service_on_request(JetStream *js, Account *account, const RemoteRequest *request) {
    ObjectFrame frame;

    if (!js->objects ||
        !object_frame_parse(request->payload, request->owner, js->home->turn, &frame))
        return;
    if (frame.is_answer)
        on_answer(js->objects, request->sender, &frame);
    else
        on_call(js, account, request, &frame);
}

/* ---- links ---- */

void object_service_on_drained(JetStream *js, Slice server, unsigned number) {
    Lane *lane = js->objects ? find_lane(js->objects, server, number) : NULL;

    if (lane)
        lane_pump(js->objects, lane, true);
}

static bool is_on_lane(const OpenCall *open, const void *lane) {
    return open->attempt.lane == lane;
}

static void drop_answers(Lane *lane) {
    for (Link *link; (link = list_pop_front(&lane->queue)) != NULL;)
        open_call_free(CONTAINER_OF(link, OpenCall, link));
}

void object_service_on_unlinked(JetStream *js, Slice server, unsigned number) {
    Lane *lane = js->objects ? find_lane(js->objects, server, number) : NULL;

    if (!lane)
        return;
    lose_each(js->objects, is_on_lane, lane);
    drop_answers(lane);
}

void object_remote_init(ObjectCalls *calls) {
    list_init(&calls->lanes);
    timer_init(&calls->watch_timer, on_watch);
    /* An answer to a call from before a restart must find none. */
    calls->last_id = (uint64_t)clock_wall_ns();
}

void object_remote_done(ObjectCalls *calls) {
    lose_each(calls, NULL, NULL);
    for (Link *link; (link = list_pop_front(&calls->lanes)) != NULL;) {
        drop_answers(CONTAINER_OF(link, Lane, link));
        map64_done_with_values(&CONTAINER_OF(link, Lane, link)->clocks);
        mem_free(CONTAINER_OF(link, Lane, link));
    }
    map64_done(&calls->passed);
    timer_cancel(calls->js->home, &calls->watch_timer);
}
