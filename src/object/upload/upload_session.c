#include "object/upload/upload_session.h"

#include "base/mem.h"
#include "io/clock.h"
#include "stream/message/messages.h"
#include "stream/write/object/object_state.h"

enum {
    HOLD_MS = 1000, /* of a request that waits */
    TICK_MS = 100,  /* while requests wait */
    POLL_MS = 2,    /* while entries are awaited */
    IDLE_MS = 30 * 1000,
};

typedef struct UploadSessions {
    ObjectState state;
    Map by_id;
} UploadSessions;

static void stop_all(ObjectState *state);

static const ObjectStateOps SESSIONS = {.size = sizeof(UploadSessions), .stop = stop_all};

static Worker *home_of(const UploadSession *session) {
    return session->stream->group.home;
}

UploadSession *upload_session_find(Stream *stream, Slice id) {
    const UploadSessions *sessions = object_state_find(stream, &SESSIONS);
    return sessions ? map_get(&sessions->by_id, id) : NULL;
}

UploadPart *upload_session_part(const UploadSession *session, uint32_t number) {
    return map64_get(&session->parts, number);
}

void upload_session_wake(UploadSession *session) {
    worker_run_next_turn(home_of(session), &session->task);
}

void upload_session_await_entries(UploadSession *session) {
    session->awaited_index = session->stream->group.index_last + session->stream->group.held;
}

bool upload_session_awaits_entries(const UploadSession *session) {
    const JournalGroup *group = &session->stream->group;
    return group->in_flight && group->index_applied < session->awaited_index;
}

/* ---- requests ---- */

static void request_free(UploadRequest *request) {
    UploadSession *session = request->session;
    list_remove(&request->link);
    if (session && session->running == request) {
        session->running = NULL;
        upload_session_wake(session);
    }
    if (session)
        session->used_ns = home_of(session)->now_ns;
    arena_free(request->arena);
    mem_free(request);
}

void upload_request_answer(UploadRequest *request, UploadReply reply, Slice body) {
    upload_answer(request->call, reply, body);
    request_free(request);
}

void upload_request_fail_with(UploadRequest *request, ObjectResult result, Slice body) {
    object_answer(request->call, result, &(ObjectMessage){.body = body});
    request_free(request);
}

void upload_request_fail(UploadRequest *request, ObjectResult result) {
    upload_request_fail_with(request, result, (Slice){0});
}

bool upload_request_finds_upload(UploadRequest *request) {
    const UploadSession *session = request->session;
    if (session->state == SESSION_OPEN && slice_equal(request->key, session->head.key))
        return true;
    const ObjectResult unreadable = {OBJECT_CORRUPT, LIT("The record of the upload is corrupt.")};
    upload_request_fail(request, session->state == SESSION_UNREADABLE
                                     ? unreadable
                                     : (ObjectResult){OBJECT_NO_UPLOAD});
    return false;
}

bool upload_request_may_write(UploadRequest *request) {
    const ObjectResult result = object_store_check_writable(request->session->stream);
    if (result.status == OBJECT_OK)
        return upload_request_finds_upload(request);
    upload_request_fail(request, result);
    return false;
}

static void on_step(ObjectStep *step, ApiCall *call, Stream *stream, ObjectResult result) {
    UploadRequest *request = CONTAINER_OF(step, UploadRequest, step);
    if (request->session && (!call || result.status == OBJECT_OUTCOME_UNKNOWN))
        request->session->state = SESSION_STALE;
    request->call = call;
    if (call && request->session) {
        request->then(request, result);
        return;
    }
    if (call)
        object_abandon(call);
    request_free(request);
}

ObjectStep *upload_request_step(UploadRequest *request, RequestThen *then) {
    list_remove(&request->link);
    request->session->running = request;
    request->then = then;
    request->step.then = on_step;
    return &request->step;
}

/* ---- loading ---- */

static void take_record(RecordWalk *walk, uint64_t seq, const StoredMsg *msg) {
    UploadSession *session = CONTAINER_OF(walk, UploadSession, load);
    UploadPart part;
    if (seq == session->head_seq) {
        if (!msg || upload_head_parse(arena_copy(session->arena, msg->payload), session->arena,
                                      &session->head) != OK)
            session->head.stage = UPLOAD_STAGES;
    } else if (msg && upload_part_parse(msg->payload, &part) == OK) {
        part.time_ns = msg->time_ns;
        upload_line_put(session, &part);
    } else { /* its chunks may lie anywhere */
        session->line.is_broken = true;
    }
}

static void on_loaded(RecordWalk *walk, Status status) {
    UploadSession *session = CONTAINER_OF(walk, UploadSession, load);
    record_walk_done(walk);
    if (status != OK)
        session->state = SESSION_STALE;
    else if (session->head.stage == UPLOAD_STAGES)
        session->state = SESSION_UNREADABLE;
    else
        session->state = session->head.stage == UPLOAD_OPEN ? SESSION_OPEN : SESSION_COMPLETED;
    upload_line_on_loaded(session);
    for (Link *link; status == ERR_IO && (link = list_pop_front(&session->requests));)
        upload_request_fail(CONTAINER_OF(link, UploadRequest, link), UPLOAD_DISK_FAILS);
    upload_session_wake(session);
}

/* A mirror may have missed the head that closed the upload, and been promoted since. */
static void take_description(RecordWalk *walk, uint64_t seq, const StoredMsg *msg) {
    UploadSession *session = CONTAINER_OF(walk, UploadSession, load);
    ObjectInfo info;
    if (msg && object_info_parse_brief(msg->payload, home_of(session)->turn, &info) == OK &&
        slice_starts_with(info.nuid, session->id))
        session->head.stage =
            info.nuid.len == session->id.len ? UPLOAD_COMPLETED : UPLOAD_COMPLETED_REWRITTEN;
}

static void on_records_read(RecordWalk *walk, Status status) {
    UploadSession *session = CONTAINER_OF(walk, UploadSession, load);
    Stream *stream = session->stream;
    if (status != OK || session->head.stage != UPLOAD_OPEN || !session->head.key.len) {
        on_loaded(walk, status);
        return;
    }
    record_walk_done(walk);
    uint64_t *seq = mem_alloc(sizeof *seq);
    *seq = stream_last_of(stream, object_store_find(stream, session->head.key));
    *walk = (RecordWalk){.take = take_description, .end = on_loaded};
    record_walk_begin(walk, stream, seq, *seq ? 1 : 0);
}

static uint64_t stored_head_seq(const UploadSession *session) {
    const SubjectState head = upload_subject_state(session->stream, session->id, SUBJECT_HEAD);
    return head.count ? head.last_seq : 0;
}

static void load(UploadSession *session) {
    session->head_seq = stored_head_seq(session);
    session->state = session->head_seq ? SESSION_LOADING : SESSION_ABSENT;
    if (!session->head_seq)
        return;
    const Slice filter = upload_subject(session->stream, session->id, SUBJECT_PARTS);
    uint64_t *seqs;
    const size_t count = stream_last_per_subject(session->stream, &(Filters){&filter, 1}, 0, &seqs);
    seqs = mem_realloc(seqs, (count + 1) * sizeof *seqs);
    seqs[count] = session->head_seq;
    session->load = (RecordWalk){.take = take_record, .end = on_records_read};
    record_walk_begin(&session->load, session->stream, seqs, count + 1);
}

/* ---- the session ---- */

static void session_free(UploadSession *session, bool has_lost_lead) {
    UploadSessions *sessions = object_state_find(session->stream, &SESSIONS);
    map_remove(&sessions->by_id, session->id);
    upload_line_done(session);
    if (session->running)
        session->running->session = NULL;
    for (Link *link; (link = list_pop_front(&session->requests));) {
        UploadRequest *request = CONTAINER_OF(link, UploadRequest, link);
        if (has_lost_lead)
            object_abandon(request->call);
        else
            upload_answer(request->call, UPLOAD_AGAIN, (Slice){0});
        request_free(request);
    }
    record_walk_done(&session->load);
    task_cancel(&session->task);
    timer_cancel(home_of(session), &session->timer);
    map64_done_with_values(&session->parts);
    arena_free(session->arena);
    mem_free(session);
}

static void stop_all(ObjectState *state) {
    UploadSessions *sessions = CONTAINER_OF(state, UploadSessions, state);
    Slice id;
    void *session;
    for (size_t at = 0; map_next(&sessions->by_id, &at, &id, &session);)
        session_free(session, true);
    map_done(&sessions->by_id);
}

static bool is_at_rest(const UploadSession *session) {
    return !session->running && session->state >= SESSION_OPEN && session->state <= SESSION_ABSENT;
}

/* An attempt may end other requests too. */
static void attempt_all(UploadSession *session) {
    List due;
    list_init(&due);
    for (Link *link; (link = list_pop_front(&session->requests));)
        list_push_back(&due, link);
    for (Link *link; (link = list_pop_front(&due));) {
        UploadRequest *request = CONTAINER_OF(link, UploadRequest, link);
        list_push_back(&session->requests, link);
        if (is_at_rest(session))
            request->attempt(request);
    }
}

static void answer_overdue(UploadSession *session) {
    LIST_FOR_EACH(link, &session->requests) {
        UploadRequest *request = CONTAINER_OF(link, UploadRequest, link);
        if (request->deadline_ns && request->deadline_ns <= home_of(session)->now_ns)
            upload_request_answer(request, UPLOAD_AGAIN, (Slice){0});
    }
}

/* False: the session is not needed any more. */
static bool set_timer(UploadSession *session) {
    const uint64_t now_ns = home_of(session)->now_ns;
    const bool is_open = session->state == SESSION_OPEN;
    uint64_t due_ns = session->used_ns + (is_open ? (uint64_t)IDLE_MS * NS_PER_MS : 0);
    if (session->state == SESSION_SETTLING ||
        (is_open && !session->running && !session->line.claim.attempt && session->line.is_tidying))
        due_ns = now_ns + (uint64_t)POLL_MS * NS_PER_MS;
    else if (session->running || !list_is_empty(&session->requests) ||
             session->line.claim.attempt || session->state == SESSION_LOADING)
        due_ns = now_ns + (uint64_t)TICK_MS * NS_PER_MS;
    timer_set(home_of(session), &session->timer, due_ns);
    return due_ns > now_ns;
}

static void pump(UploadSession *session) {
    if (session->state == SESSION_SETTLING && !upload_session_awaits_entries(session))
        load(session);
    if (is_at_rest(session) && stored_head_seq(session) != session->head_seq)
        session->state = SESSION_STALE; /* by a purge, or a limit of the stream */
    if (is_at_rest(session) && session->state == SESSION_OPEN)
        upload_line_tidy(session);
    attempt_all(session);
    if (is_at_rest(session) && session->state == SESSION_OPEN)
        upload_line_place_next(session);
    answer_overdue(session);
    if ((session->state == SESSION_STALE && !session->running) || !set_timer(session))
        session_free(session, false);
}

static void on_task(Task *task) {
    pump(CONTAINER_OF(task, UploadSession, task));
}

static void on_timer(Timer *timer) {
    pump(CONTAINER_OF(timer, UploadSession, timer));
}

static UploadSession *session_new(Stream *stream, Slice id) {
    UploadSessions *sessions = object_state_get(stream, &SESSIONS);
    UploadSession *session = mem_zalloc(sizeof *session);
    session->stream = stream;
    session->arena = arena_new_small();
    session->id = arena_copy(session->arena, id);
    list_init(&session->requests);
    task_init(&session->task, on_task);
    timer_init(&session->timer, on_timer);
    upload_session_await_entries(session);
    map_put(&sessions->by_id, session->id, session);
    return session;
}

UploadRequest *upload_request_queue(ApiCall *call, Stream *stream, const ObjectMessage *message,
                                    RequestAttempt *attempt) {
    Slice body = message->body;
    UploadName name;
    if (!upload_name_read(&body, &name) || !upload_id_is_valid(name.id)) {
        object_answer(call, (ObjectResult){OBJECT_NO_UPLOAD}, NULL);
        return NULL;
    }
    UploadSession *session = upload_session_find(stream, name.id);
    if (!session)
        session = session_new(stream, name.id);
    UploadRequest *request = mem_alloc(sizeof *request);
    *request = (UploadRequest){
        .session = session,
        .call = call,
        .attempt = attempt,
        .key = name.key,
        .body = body,
        .deadline_ns = home_of(session)->now_ns + (uint64_t)HOLD_MS * NS_PER_MS,
        .arena = arena_new_small(),
    };
    list_push_back(&session->requests, &request->link);
    upload_session_wake(session);
    return request;
}
