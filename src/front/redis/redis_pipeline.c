/* A connection's call, and the order of its replies. The replies that the connection makes itself
 * wait for those of the units before them, so a pipeline of many MULTIs is still one call. */
#include "front/redis/redis_blocking.h"
#include "front/redis/redis_channels.h"
#include "io/clock.h"
#include "io/memory_share.h"

/* Other workers give memory back without telling this one. */
enum { MEMORY_POLL_MS = 10 };
/* The worker keeps a buffer for replies up to this size. */
enum { KEPT_REPLY_BYTES_MAX = 64 * 1024 };
enum { REPLY_BYTES_PER_UNIT = 16 };

/* It stands before each reply in RedisPipeline.later. */
typedef struct LaterHead {
    uint32_t units_before, len;
} LaterHead;

static void append(RedisConnection *connection, Slice replies) {
    conn_append(connection->conn, replies);
    client_count_out(connection->client, replies.len);
}

RespOut redis_out(const RedisConnection *connection) {
    return (RespOut){&connection->worker->reply, connection->is_resp3};
}

void redis_send(RedisConnection *connection, RespOut out) {
    RedisPipeline *pipeline = &connection->pipeline;

    if (out.buf->len == 0)
        return;
    worker_spend(connection->conn->home, out.buf->len / REPLY_BYTES_PER_UNIT);
    if (pipeline->units_added == pipeline->units_answered) {
        append(connection, buf_slice(out.buf));
    } else {
        const LaterHead head = {(uint32_t)pipeline->units_added, (uint32_t)out.buf->len};
        buf_append_bytes(&pipeline->later, &head, sizeof head);
        buf_append(&pipeline->later, buf_slice(out.buf));
        pipeline->ends_call |= pipeline->later.len >= REDIS_SMALL_BYTES;
    }
    buf_clear(out.buf);
    if (out.buf->cap > KEPT_REPLY_BYTES_MAX)
        buf_done(out.buf);
}

/* False: replies has fewer. */
static bool cut_replies(Slice *replies, size_t count, Slice *out_first) {
    size_t len = 0;

    for (size_t i = 0; i < count; i++) {
        const size_t size = resp_reply_size(slice_from_at(*replies, len));
        if (size == 0)
            return false;
        len += size;
    }
    *out_first = slice_first(*replies, len);
    *replies = slice_from_at(*replies, len);
    return true;
}

/* False: the answer lacks a reply. */
static bool append_in_order(RedisConnection *connection, const RedisAnswer *answer) {
    RedisPipeline *pipeline = &connection->pipeline;
    const size_t end = pipeline->units_answered + answer->units;
    Slice replies = answer->replies, first;

    while (pipeline->later_at < pipeline->later.len) {
        const char *at = pipeline->later.ptr + pipeline->later_at;
        LaterHead head;
        memcpy(&head, at, sizeof head);
        if (head.units_before > end)
            break;
        if (!cut_replies(&replies, head.units_before - pipeline->units_answered, &first))
            return false;
        if (first.len)
            append(connection, first);
        append(connection, slice_from(at + sizeof head, head.len));
        pipeline->units_answered = head.units_before;
        pipeline->later_at += sizeof head + head.len;
    }
    if (replies.len)
        append(connection, replies);
    pipeline->units_answered = end;
    return true;
}

static void count_call(RedisPipeline *pipeline) {
    const size_t bytes =
        pipeline->call.units.len > REDIS_SMALL_BYTES ? pipeline->call.units.len : 0;

    if (bytes == pipeline->counted_bytes)
        return;
    memory_share_take(SHARE_HELD, bytes);
    memory_share_give(SHARE_HELD, pipeline->counted_bytes);
    pipeline->counted_bytes = bytes;
}

static void close_unanswered(RedisConnection *connection, Slice reason) {
    connection->worker->stats.lost_calls++;
    CLIENT_LOG(connection->client, LOG_WARN,
               "Closing a connection whose commands for bucket %.*s have no answer: %.*s",
               SLICE_ARG(connection->pipeline.access.bucket), SLICE_ARG(reason));
    client_close(connection->client, CLOSE_NO_ANSWER, NULL);
}

/* The limit for blocked connections counts the call meanwhile. */
static void block(RedisConnection *connection, Slice keys) {
    RedisPipeline *pipeline = &connection->pipeline;

    memory_share_give(SHARE_HELD, pipeline->counted_bytes);
    pipeline->counted_bytes = 0;
    pipeline->is_sent = true;
    redis_block(connection, keys);
}

static void on_answer(RedisCall *call, const RedisAnswer *answer) {
    RedisConnection *connection = CONTAINER_OF(call, RedisConnection, pipeline.call);
    RedisPipeline *pipeline = &connection->pipeline;

    pipeline->is_sent = false;
    if (answer->is_undone && !pipeline->is_last && redis_call_first_blocks(call, &(uint64_t){0})) {
        block(connection, (Slice){0});
        return;
    }
    if (answer->units)
        redis_unblock(connection, true);
    if (answer->is_lost) {
        close_unanswered(connection, answer->reason);
        return;
    }
    if (connection->is_flushing_all) {
        redis_on_flushed(connection, answer->replies);
    } else if (!append_in_order(connection, answer)) {
        close_unanswered(connection, LIT("the leader's answer is malformed"));
        return;
    }
    redis_publish_answered(connection, answer->published);
    if (pipeline->is_last) {
        client_close(connection->client, CLOSE_SHUTDOWN, NULL);
        return;
    }
    if (answer->watched.len) {
        buf_append(&connection->multi.watched, answer->watched);
        redis_count_kept(connection);
    }
    if (answer->awaited.len) {
        block(connection, answer->awaited);
        return;
    }
    count_call(pipeline);
    if (!redis_call_is_empty(call)) {
        redis_pipeline_on_drained(connection);
        return;
    }
    pipeline->units_added = pipeline->units_answered = pipeline->later_at = 0;
    connection->multi.has_failed_watch |= pipeline->ends_with_watch && answer->watched.len == 0;
    pipeline->ends_call = pipeline->ends_with_watch = false;
    buf_done(&pipeline->later);
    if (call->units.cap > REDIS_SMALL_BYTES) /* An idle connection keeps little. */
        redis_call_done(call);
    client_resume(connection->client);
}

void redis_pipeline_send(RedisConnection *connection) {
    RedisPipeline *pipeline = &connection->pipeline;

    client_pause(connection->client);
    count_call(pipeline);
    pipeline->is_sent = true;
    pipeline->sent_ns = connection->conn->home->now_ns;
    redis_call_send(&pipeline->call, &pipeline->access);
}

bool redis_pipeline_recheck(RedisConnection *connection) {
    RedisPipeline *pipeline = &connection->pipeline;
    Client *client = connection->client;
    const size_t database =
        connection->is_flushing_all ? connection->next_flushed - 1 : connection->database;
    const Slice bucket = redis_database_bucket(client, redis_configured(connection), database);
    /* The call may have any command that the rights allowed when it was made. */
    const unsigned needed = pipeline->call.writes ? connection->rights.flags : REDIS_READS;

    if (slice_equal(bucket, pipeline->access.bucket)) {
        const RedisRights rights = redis_rights_on(client, bucket);
        pipeline->access.may_create &= rights.may_create;
        if (redis_rights_allow(rights, needed))
            return true;
    }
    CLIENT_LOG(client, LOG_INFO_LEVEL,
               "Closing a client whose waiting commands have lost their rights on bucket %.*s",
               SLICE_ARG(pipeline->access.bucket));
    client_close(client, CLOSE_AUTH_FAILURE, NULL);
    return false;
}

/* The rest of a call waits until the client has read the replies to its first part. The client
 * decides how long that takes, so its rights may have changed. */
void redis_pipeline_on_drained(RedisConnection *connection) {
    if (!redis_pipeline_is_empty(connection) && !connection->pipeline.is_sent &&
        !redis_is_behind(connection) &&
        (connection->knows_database || redis_pipeline_recheck(connection)))
        redis_pipeline_send(connection);
}

bool redis_pipeline_delays_shutdown(RedisConnection *connection) {
    RedisPipeline *pipeline = &connection->pipeline;

    pipeline->is_last = pipeline->is_sent && pipeline->call.writes && !redis_is_asleep(connection);
    return pipeline->is_last;
}

bool redis_pipeline_has_room(RedisConnection *connection, size_t bytes) {
    const size_t total = connection->pipeline.call.units.len + bytes;
    Worker *home = connection->conn->home;

    if (total <= REDIS_SMALL_BYTES)
        return true;
    if (!redis_pipeline_is_empty(connection))
        return total <= REDIS_CALL_BYTES_MAX && !memory_share_is_short(SHARE_HELD);
    if (!memory_share_is_short(SHARE_HELD))
        return true;
    client_pause(connection->client);
    timer_set(home, &connection->retry_timer, home->now_ns + (uint64_t)MEMORY_POLL_MS * NS_PER_MS);
    return false;
}

static void on_retry_timer(Timer *timer) {
    RedisConnection *connection = CONTAINER_OF(timer, RedisConnection, retry_timer);
    Worker *home = connection->conn->home;

    if (memory_share_is_short(SHARE_HELD))
        timer_set(home, timer, home->now_ns + (uint64_t)MEMORY_POLL_MS * NS_PER_MS);
    else
        client_resume(connection->client);
}

void redis_pipeline_init(RedisConnection *connection) {
    connection->pipeline.call.done = on_answer;
    timer_init(&connection->retry_timer, on_retry_timer);
}

void redis_pipeline_done(RedisConnection *connection) {
    timer_cancel(connection->conn->home, &connection->retry_timer);
    redis_unblock(connection, false);
    redis_call_done(&connection->pipeline.call);
    count_call(&connection->pipeline);
    buf_done(&connection->pipeline.later);
}
