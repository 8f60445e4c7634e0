#include "redis/redis_call.h"

#include "catalog/bucket_change.h"
#include "object/bucket/bucket_ops.h"
#include "object/bucket/declared_bucket.h"
#include "proto/json_members.h"
#include "redis/blocking.h"
#include "redis/database_private.h"
#include "redis/script/script_call.h"
#include "stream/index/packed.h"

static bool may_publish(const RedisCommand *command) {
    return command->id == REDIS_COMMAND_publish || command->id == REDIS_COMMAND_eval ||
           command->id == REDIS_COMMAND_evalsha;
}

static bool may_flush(const RedisCommand *command) {
    return command->id == REDIS_COMMAND_flushdb || command->id == REDIS_COMMAND_eval ||
           command->id == REDIS_COMMAND_evalsha;
}

void redis_call_add_command(RedisCall *call, const RedisCommand *command, RedisArgs args) {
    request_write_args(&call->units, args);
    call->command_count++;
    call->writes |= command->flags & REDIS_WRITES;
    call->may_publish |= may_publish(command);
    call->may_flush |= may_flush(command);
    call->has_scripts |= is_script_command(command);
}

void redis_queue_add_command(RedisQueue *queue, const RedisCommand *command, RedisArgs args) {
    request_write_args(&queue->bytes, args);
    queue->count++;
    queue->writes |= command->flags & REDIS_WRITES;
    queue->may_publish |= may_publish(command);
    queue->may_flush |= may_flush(command);
    queue->has_scripts |= is_script_command(command);
}

void redis_queue_add_reply(RedisQueue *queue, Slice reply) {
    request_write_reply(&queue->bytes, reply);
    queue->count++;
}

void redis_call_add_multi(RedisCall *call, const RedisQueue *queue, Slice watched) {
    request_write_multi(&call->units, watched, queue->count, buf_slice(&queue->bytes));
    call->command_count += 1 + queue->count;
    call->writes |= queue->writes;
    call->may_publish |= queue->may_publish;
    call->may_flush |= queue->may_flush;
    call->has_scripts |= queue->has_scripts;
}

static Request request_of(const RedisCall *call) {
    const RedisAccess *access = call->access;
    const uint64_t max = access->value_bytes_max < REDIS_UNIT_BYTES_MAX ? access->value_bytes_max
                                                                        : REDIS_UNIT_BYTES_MAX;

    return (Request){.units = buf_slice(&call->units),
                     .channel_bucket = access->channel_bucket,
                     .waiter = call->waiter,
                     .value_bytes_max = (uint32_t)max,
                     .is_resp3 = access->is_resp3,
                     .may_write = access->may_write,
                     .may_flush = access->may_flush,
                     .may_publish = access->may_publish};
}

/* ---- answers ---- */

static void lose(RedisCall *call, Slice reason) {
    call->done(call, &(RedisAnswer){.is_lost = true, .reason = reason});
}

static size_t read_first(const RedisCall *call, RequestItem *out_item) {
    Slice rest = buf_slice(&call->units);

    (void)request_read_unit(&rest, call->access->js->home->turn, out_item);
    return call->units.len - rest.len;
}

static void replace_first(RedisCall *call, Slice unit) {
    Buf units = {0};

    buf_append(&units, unit);
    buf_append(&units, slice_from_at(buf_slice(&call->units), read_first(call, &(RequestItem){0})));
    buf_done(&call->units);
    call->units = units;
}

static void finish(RedisCall *call, const CallAnswer *answer) {
    Slice awaited = answer->awaited, blocked;

    if (call->has_scripts)
        script_call_note_answer(call->access,
                                slice_first(buf_slice(&call->units), answer->request_bytes),
                                answer->replies);
    buf_consume(&call->units, answer->request_bytes);
    if (packed_read_slice(&awaited, &blocked) && blocked.len)
        replace_first(call, blocked);
    if (redis_call_is_empty(call)) {
        call->command_count = 0;
        call->writes = call->may_publish = call->may_flush = call->has_scripts = false;
        buf_reset(&call->units);
    }
    call->done(call, &(RedisAnswer){.units = answer->units,
                                    .replies = answer->replies,
                                    .watched = answer->watched,
                                    .published = answer->published,
                                    .awaited = awaited});
}

bool redis_call_first_blocks(const RedisCall *call, uint64_t *out_timeout_ms) {
    RequestItem item;
    Blocking blocking;

    (void)read_first(call, &item);
    if (!blocking_parse(item.args, &blocking))
        return false;
    *out_timeout_ms = blocking.timeout_ms;
    return true;
}

void redis_call_answer_first(RedisCall *call, Slice reply) {
    RequestItem item;
    const uint32_t bytes = (uint32_t)read_first(call, &item);

    finish(call, &(CallAnswer){.replies = reply, .units = 1, .request_bytes = bytes});
}

static const char *error_code_of(ObjectStatus status) {
    return status == OBJECT_FULL ? "OOM" : status == OBJECT_DENIED ? "NOPERM" : "ERR";
}

/* Each unit gets the error. */
static void refuse(RedisCall *call, ObjectResult result) {
    Arena *turn = call->access->js->home->turn;
    CallAnswer answer = {.request_bytes = (uint32_t)call->units.len};
    Buf replies = {0};
    RequestItem item;

    for (Slice rest = buf_slice(&call->units); request_read_unit(&rest, turn, &item);
         answer.units++)
        resp_write_errorf((RespOut){&replies}, "%s cannot use bucket %.*s: %.*s",
                          error_code_of(result.status), SLICE_ARG(call->access->bucket),
                          SLICE_ARG(result.reason));
    answer.replies = buf_slice(&replies);
    finish(call, &answer);
    buf_done(&replies);
}

/* ---- a missing bucket ---- */

static void send_to_leader(RedisCall *call);

static void on_created(StreamRequest *request, ApiError error) {
    RedisCall *call = CONTAINER_OF(request, RedisCall, creation);

    buf_done(&call->config);
    if (!api_failed(error) || error.is_unsure || error.code == JSStreamNameExistErr ||
        error.code == BUCKET_CHANGE_OUTDATED)
        send_to_leader(call);
    else
        refuse(call, object_result_of(error));
}

static void create_bucket(RedisCall *call) {
    const RedisAccess *access = call->access;
    const DeclaredBucket usual = {.name = access->bucket, .is_kv = true, .history = 1};

    call->has_created = true;
    buf_append(&call->config, bucket_kv_stream(access->js->home->turn, access->bucket));
    const size_t name_len = call->config.len;
    declared_bucket_write_config(&call->config, access->declared ? access->declared : &usual,
                                 bucket_usual_replicas(access->js));
    call->creation.done = on_created;
    stream_request_send(&call->creation, &call->bucket,
                        (StreamChange){.verb = STREAM_CREATE,
                                       .config = slice_from_at(buf_slice(&call->config), name_len),
                                       .stream = slice_first(buf_slice(&call->config), name_len)});
}

/* The units up to the first write run here, on no keys. */
static void run_without_bucket(RedisCall *call) {
    JetStream *js = call->access->js;
    Request request = request_of(call);
    Buf body = {0};
    CallAnswer answer;
    Unit unit;

    request.has_texts = true; /* The units see this server's own. */
    unit_init(&unit, NULL, call->access->bucket);
    unit.home = js->home;
    unit.account = call->access->account;
    unit.arena = js->home->turn;
    unit_begin_call(&unit, NULL, &request, &body);
    while (unit_run_next(&unit, jetstream_now_ns(js)))
        continue;
    unit_end_call(&unit);
    unit_done(&unit);
    if (call_answer_parse(buf_slice(&body), &answer) && (answer.units || answer.awaited.len))
        finish(call, &answer);
    else if (!call->access->may_create)
        refuse(call, (ObjectResult){OBJECT_DENIED,
                                    LIT("it is missing, and this user may not create it")});
    else if (call->has_created)
        lose(call, LIT("the bucket could not be created in time"));
    else
        create_bucket(call);
    buf_done(&body);
}

/* ---- sending ---- */

static bool asks_for_texts(const RedisCall *call, Slice body) {
    CallAnswer answer;

    return call->has_scripts && !call->has_texts && call_answer_parse(body, &answer) &&
           !answer.units && !answer.awaited.len;
}

static void send_with_texts(RedisCall *call) {
    call->has_texts = true;
    send_to_leader(call);
}

static void on_answer(ObjectCall *sent, ObjectResult result, const ObjectMessage *message) {
    RedisCall *call = CONTAINER_OF(sent, RedisCall, sent);
    CallAnswer answer;

    if (result.status == OBJECT_NOT_DONE)
        call->done(call,
                   &(RedisAnswer){.is_lost = true, .is_undone = true, .reason = result.reason});
    else if (result.status == OBJECT_OUTCOME_UNKNOWN)
        lose(call, LIT("the outcome of a write is unknown"));
    else if (result.status == OBJECT_NO_BUCKET)
        run_without_bucket(call);
    else if (result.status != OBJECT_OK)
        refuse(call, result);
    else if (asks_for_texts(call, message->body))
        send_with_texts(call);
    else if (call_answer_parse(message->body, &answer) && (answer.units || answer.awaited.len) &&
             answer.request_bytes <= call->units.len)
        finish(call, &answer);
    else
        lose(call, LIT("the answer of the bucket's leader is not understood"));
}

static void send_to_leader(RedisCall *call) {
    Request request = request_of(call);
    Buf texts = {0}, client = {0};

    if (call->may_flush && jetstream_has_level(call->access->js, SECOND_REDIS_LEVEL)) {
        buf_append_char(&client, '{');
        json_add_text(&client, "host", slice_of_text(call->access->host));
        buf_append_char(&client, '}');
    }
    request.client = buf_slice(&client);
    if (call->has_texts)
        script_call_write_texts(&texts, call->access, request.units);
    request.texts = buf_slice(&texts);
    request.has_texts = call->has_texts;
    request_write_end(&call->units, &request);
    buf_done(&texts);
    buf_done(&client);
    call->sent.done = on_answer;
    object_call_send(&call->sent, &call->bucket,
                     call->writes ? &REDIS_WRITE_VERB : &REDIS_READ_VERB,
                     &(ObjectMessage){.body = buf_slice(&call->units)});
    call->units.len = request.units.len;
}

void redis_call_send(RedisCall *call, const RedisAccess *access) {
    ASSERT(!redis_call_is_empty(call));
    call->access = access;
    call->bucket = (ObjectAccess){.js = access->js,
                                  .account = access->account,
                                  .bucket = access->bucket,
                                  .author = access->author};
    call->has_created = call->has_texts = false;
    send_to_leader(call);
}

void redis_call_done(RedisCall *call) {
    object_call_cancel(&call->sent);
    if (call->config.len)
        stream_request_cancel(&call->creation);
    buf_done(&call->config);
    buf_done(&call->units);
    call->command_count = 0;
    call->writes = call->may_publish = call->may_flush = call->has_scripts = false;
}
