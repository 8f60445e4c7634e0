/* The verbs of Redis calls at a bucket's leader, and the calls that only read. */
#include "io/memory_share.h"
#include "redis/database_private.h"
#include "stream/message/large_gets.h"
#include "stream/message/stream_wait.h"

enum {
    /* A read waits so often for the disk, and then joins a round. ApiCall.wait.mark counts. */
    READ_WAITS_MAX = 3,
    TURN_BUDGETS_MAX = 4,
};

static Slice bucket_of(const Stream *stream) {
    return slice_from_at(stream_name(stream), sizeof KV_STREAM_PREFIX - 1);
}

static void init(ObjectState *state) {
    Database *database = CONTAINER_OF(state, Database, state);

    unit_init(&database->reader, database, bucket_of(state->stream));
    unit_init(&database->round.unit, database, bucket_of(state->stream));
    round_init(database);
}

static void stop(ObjectState *state) {
    Database *database = CONTAINER_OF(state, Database, state);

    database->first_arrival_ns = 0;
    sweep_forget(&database->sweep);
    round_stop(&database->round);
    collections_forget(&database->reader);
}

static void on_removed(ObjectState *state, const MsgSlot *slot) {
    sweep_on_removed(CONTAINER_OF(state, Database, state), slot);
}

/* Without a history, on_removed tells of the message that it replaces. */
static void on_stored(ObjectState *state, Slice subject) {
    if (state->stream->config->max_msgs_per_subject != 1)
        sweep_on_changed(CONTAINER_OF(state, Database, state), subject);
}

static void done(ObjectState *state) {
    Database *database = CONTAINER_OF(state, Database, state);

    round_done(&database->round);
    sweep_forget(&database->sweep);
    unit_done(&database->round.unit);
    unit_done(&database->reader);
    buf_done(&database->read_answer);
}

static const ObjectStateOps DATABASE_OPS = {sizeof(Database), init,     stop, done,
                                            on_removed,       on_stored};

Database *database_of(Stream *stream) {
    return object_state_get(stream, &DATABASE_OPS);
}

int64_t database_next_arrival(Database *database, int64_t now_ns) {
    database->last_arrival_ns =
        now_ns > database->last_arrival_ns ? now_ns : database->last_arrival_ns + 1;
    if (!database->first_arrival_ns)
        database->first_arrival_ns = database->last_arrival_ns;
    return database->last_arrival_ns;
}

/* ---- reads ---- */

static void run_read(ApiCall *call, Stream *stream, const ObjectMessage *message);

static void on_read_may_go_on(Wait *wait, WaitEnd end) {
    ApiCall *call = CONTAINER_OF(wait, ApiCall, wait);
    Stream *stream = end == WAIT_READY ? api_call_stream(call) : NULL;

    if (stream && stream_is_served(stream))
        run_read(call, stream, object_call_request(call));
    else
        object_abandon(call);
}

/* The lead was confirmed after the call began, so each later state of the stream is new enough. */
static void run_read(ApiCall *call, Stream *stream, const ObjectMessage *message) {
    Database *database = database_of(stream);
    Unit *unit = &database->reader;
    const bool may_wait = call->wait.mark < READ_WAITS_MAX;
    Request request;

    call->wait.done = on_read_may_go_on;
    if (worker_has_spent(call->home, TURN_BUDGETS_MAX)) {
        stream_wait_for_turn(stream, &call->wait);
        return;
    }
    if (memory_share_is_short(SHARE_ANSWERS)) {
        large_get_wait(stream, &call->wait);
        return;
    }
    /* What has woken a waiter may be in the round that is under way. */
    if (database->round.phase == ROUND_PURGING || !request_parse(message->body, &request) ||
        request.waiter) {
        round_add(&database->round, call);
        return;
    }
    unit->wait = &call->wait;
    unit->arena = call->home->turn;
    unit->work_us = 0;
    unit_begin_call(unit, call, &request, &database->read_answer);
    for (const int64_t now_ns = stream_clock(stream); unit_run_next(unit, now_ns);)
        continue;
    if (unit->state == UNIT_WAITS && !may_wait)
        wait_cancel(&call->wait);
    if (unit->state == UNIT_WAITS && may_wait) {
        /* The call runs anew when the disk has answered. */
    } else if (unit_has_answer(unit)) {
        unit_end_call(unit);
        object_answer(call, (ObjectResult){0},
                      &(ObjectMessage){.body = buf_slice(&database->read_answer)});
    } else {
        round_add(&database->round, call);
    }
    buf_reset(&database->read_answer);
    unit_give_memory(unit);
}

static void begin_read(ApiCall *call, Stream *stream, const ObjectMessage *message) {
    call->wait.mark = 0;
    run_read(call, stream, message);
}

static void begin_write(ApiCall *call, Stream *stream, const ObjectMessage *message) {
    Database *database = database_of(stream);
    Request request;

    call->wait.mark = 0;
    if (database->waiters && request_parse(message->body, &request) && request.waiter)
        waiters_on_call(database->waiters, request.waiter);
    round_add(&database->round, call);
}

/* ---- which buckets are databases ---- */

static bool has_subjects_of_bucket(const Stream *stream) {
    const Slice bucket = bucket_of(stream), prefix = LIT(KV_SUBJECT_PREFIX);

    for (size_t i = 0; i < stream->config->subject_count; i++) {
        const Slice subject = stream->config->subjects[i],
                    rest = slice_from_at(subject, prefix.len);
        if (slice_starts_with(subject, prefix) && slice_starts_with(rest, bucket) &&
            slice_equal(slice_from_at(rest, bucket.len), LIT(".>")))
            return true;
    }
    return false;
}

static const char *find_obstacle(const Stream *stream) {
    const StreamConfig *config = stream->config;

    if (config->has_mirror)
        return "the bucket is a mirror";
    if (config->sealed)
        return "the bucket is sealed";
    if (config->allow_msg_counter)
        return "the bucket has counters";
    if (config->has_subject_transform)
        return "the bucket's stream transforms subjects";
    if (config->retention != RETENTION_LIMITS)
        return "the bucket's stream keeps messages only for consumers";
    if (config->discard_new_per_subject)
        return "the bucket's stream discards new messages per subject";
    if (!has_subjects_of_bucket(stream))
        return "the bucket's stream lacks the subjects of a bucket, as after `holdwater move`";
    return NULL;
}

bool database_is_possible(const Stream *stream) {
    return !find_obstacle(stream);
}

static ObjectResult check_bucket(Stream *stream, bool must_be_writable) {
    const char *obstacle = find_obstacle(stream);
    return (ObjectResult){obstacle ? OBJECT_UNSUPPORTED : OBJECT_OK, slice_of_text(obstacle)};
}

static const BucketKind DATABASES = {LIT("Redis"), REDIS_LEVEL, bucket_kv_stream, check_bucket};

const ObjectVerb REDIS_READ_VERB = {LIT("redis.read"), VERB_READS, begin_read,
                                    .buckets = &DATABASES},
                 REDIS_WRITE_VERB = {LIT("redis.write"), VERB_COMMITS, begin_write,
                                     .buckets = &DATABASES, .uses_slots = true},
                 REDIS_WAIT_VERB = {LIT("redis.wait"), VERB_READS, waiters_run_wait,
                                    .buckets = &DATABASES},
                 REDIS_LEAVE_VERB = {LIT("redis.leave"), VERB_READS, waiters_run_leave,
                                     .buckets = &DATABASES};
const ObjectVerb *const REDIS_VERBS[] = {&REDIS_READ_VERB, &REDIS_WRITE_VERB, &REDIS_WAIT_VERB,
                                         &REDIS_LEAVE_VERB, NULL};
