/* Answers HW.REDIS.READ and HW.REDIS.WRITE, by which copy-redis fills large collections and reads
 * them back, and the console changes elements. The commands of a request run as one MULTI. */
#include "base/mem.h"
#include "jetstream/extension/hw_api.h"
#include "proto/base64.h"
#include "proto/bucket.h"
#include "proto/json_members.h"
#include "proto/redis/resp_parse.h"
#include "redis/redis_call.h"
#include "redis/watch.h"
#include "stream/message/stream_wait.h"

enum { REPLY_BYTES_MAX = 4 * 1024 * 1024 };

/* None of them needs more rights than to read or to write the bucket's keys. */
static const RedisCommandId COMMANDS[] = {
    REDIS_COMMAND_llen,    REDIS_COMMAND_hlen,   REDIS_COMMAND_scard,     REDIS_COMMAND_zcard,
    REDIS_COMMAND_xlen,    REDIS_COMMAND_lrange, REDIS_COMMAND_hscan,     REDIS_COMMAND_sscan,
    REDIS_COMMAND_zrange,  REDIS_COMMAND_xrange, REDIS_COMMAND_rpush,     REDIS_COMMAND_hset,
    REDIS_COMMAND_sadd,    REDIS_COMMAND_zadd,   REDIS_COMMAND_xadd,      REDIS_COMMAND_xdel,
    REDIS_COMMAND_del,     REDIS_COMMAND_rename, REDIS_COMMAND_pexpireat, REDIS_COMMAND_pexpire,
    REDIS_COMMAND_persist, REDIS_COMMAND_lset,   REDIS_COMMAND_lrem,      REDIS_COMMAND_hsetnx,
    REDIS_COMMAND_hdel,    REDIS_COMMAND_srem,   REDIS_COMMAND_zrem,
};

typedef struct Passed {
    ApiCall *call;
    Wait end_of_stream;
    RedisCall redis;
    RedisAccess access;
} Passed;

/* The result is the call, which the caller ends. */
static ApiCall *passed_free(Passed *passed) {
    ApiCall *call = passed->call;

    wait_cancel(&passed->end_of_stream);
    redis_call_done(&passed->redis);
    mem_free(passed);
    return call;
}

static void reply_with(ApiCall *call, Slice reply) {
    Buf out = {0};

    api_begin(call, &out);
    json_add_name(&out, "reply");
    buf_append_char(&out, '"');
    base64_write(&out, reply);
    buf_append_char(&out, '"');
    api_finish(call, &out);
}

static void on_answer(RedisCall *redis, const RedisAnswer *answer) {
    Passed *passed = CONTAINER_OF(redis, Passed, redis);

    if (answer->is_lost)
        return api_reply_error(passed_free(passed), api_error(JSClusterNotAvailErr));
    const Slice reply = answer->replies.len > REPLY_BYTES_MAX
                            ? LIT("-TOOLARGE the reply is larger than 4 MiB\r\n")
                            : arena_copy(api_arena(passed->call), answer->replies);
    reply_with(passed_free(passed), reply);
}

static void on_end_of_stream(Wait *wait, WaitEnd end) {
    stream_end_call(passed_free(CONTAINER_OF(wait, Passed, end_of_stream)), end);
}

static bool is_offered(const RedisCommand *command, bool may_write) {
    for (size_t i = 0; i < sizeof COMMANDS / sizeof COMMANDS[0]; i++)
        if (command->id == COMMANDS[i])
            return may_write || !(command->flags & REDIS_WRITES);
    return false;
}

/* A request has no connection that could keep a watch, so WATCH names the revision. */
static void read_watch(RedisArgs args, Buf *watched, RespOut error) {
    uint64_t revision;

    if (args.len == 3 && slice_parse_u64(args.at[2], &revision) == OK)
        watch_write_existing(watched, args.at[1], revision);
    else
        resp_write_errorf(error, "ERR WATCH takes a key and its revision here");
}

/* If the body has anything else than such commands, this writes an error. */
static void read_commands(Slice body, bool may_write, RedisQueue *queue, Buf *watched,
                          RespOut error) {
    RespRequest request = {0};

    for (size_t count = 0; body.len && !error.buf->len; count++) {
        RespParser parser = {.bytes_max = REDIS_UNIT_BYTES_MAX};
        if (resp_parse(&parser, body, &request) != RESP_PARSED || !request.args.len ||
            count == REDIS_CALL_COMMANDS_MAX) {
            resp_write_errorf(error, "ERR the request must consist of up to %d whole commands",
                              REDIS_CALL_COMMANDS_MAX);
            break;
        }
        const RedisArgs args = {request.args.at, request.args.len};
        const RedisCommand *command = redis_command_check(args, error);
        if (command && command->id == REDIS_COMMAND_watch)
            read_watch(args, watched, error);
        else if (command && is_offered(command, may_write))
            redis_queue_add_command(queue, command, args);
        else if (command)
            redis_write_refusal(error, command->name, (Slice){0});
        body = slice_from_at(body, request.size);
    }
    resp_request_done(&request);
}

static void send_queue(ApiCall *call, Stream *stream, const RedisQueue *queue, Slice watched) {
    Passed *passed = mem_zalloc(sizeof *passed);

    *passed = (Passed){.call = call,
                       .end_of_stream.done = on_end_of_stream,
                       .redis.done = on_answer,
                       .access = {.js = call->js,
                                  .account = call->account,
                                  .bucket = slice_from_at(call->stream, strlen(KV_STREAM_PREFIX)),
                                  .author = author_text(&call->author),
                                  .value_bytes_max = REDIS_UNIT_BYTES_MAX}};
    stream_wait_for_end(stream, &passed->end_of_stream);
    redis_call_add_multi(&passed->redis, queue, watched);
    redis_call_send(&passed->redis, &passed->access);
}

static void pass_on(ApiCall *call, bool may_write) {
    Stream *stream = api_call_stream(call);
    RedisQueue queue = {0};
    Buf watched = {0}, error = {0};

    if (!stream || !bucket_is_kv_stream(call->stream))
        return api_reply_error(call, api_error(JSStreamNotFoundErr));
    if (!stream->config->allow_direct && hw_call_is_limited(call))
        return hw_refuse_limited(call, "STREAM.MSG.GET");
    read_commands(call->body, may_write, &queue, &watched, (RespOut){&error});
    if (error.len)
        reply_with(call, buf_slice(&error));
    else
        send_queue(call, stream, &queue, buf_slice(&watched));
    buf_done(&queue.bytes);
    buf_done(&watched);
    buf_done(&error);
}

void api_on_hw_redis_read(ApiCall *call) {
    pass_on(call, false);
}

void api_on_hw_redis_write(ApiCall *call) {
    pass_on(call, true);
}
