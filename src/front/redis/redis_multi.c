/* MULTI, EXEC, DISCARD, WATCH and UNWATCH. The connection queues a transaction, and EXEC adds it
 * to the call as one unit. */
#include "front/redis/redis_channels.h"

/* The keys that one connection watches may take so much. A further WATCH gets an error. */
enum { WATCHED_BYTES_MAX = 4 * 1024 * 1024 };

#define OTHER_DATABASE "a transaction and its watched keys stay within one database"
#define NO_MEMORY      "OOM the server has no memory for such a large transaction now"

void redis_multi_clear(RedisConnection *connection) {
    RedisMulti *multi = &connection->multi;

    buf_done(&multi->queue.bytes);
    buf_done(&multi->watched);
    buf_done(&multi->bucket);
    *multi = (RedisMulti){0};
    redis_count_kept(connection);
}

/* Call it after redis_use_database. False: the transaction belongs to another bucket. */
static bool claim_bucket(RedisConnection *connection) {
    Buf *bucket = &connection->multi.bucket;

    if (bucket->len == 0)
        buf_append(bucket, buf_slice(&connection->bucket));
    return slice_equal(buf_slice(bucket), buf_slice(&connection->bucket));
}

/* A pipeline may send its EXEC without reading the error, so a failed WATCH fails that too. */
bool redis_multi_may_watch(RedisConnection *connection, size_t size, RespOut out) {
    RedisMulti *multi = &connection->multi;

    if (redis_use_database(connection, LIT("watch"), REDIS_READS, out)) {
        if (!claim_bucket(connection))
            resp_write_error(out, LIT("ERR " OTHER_DATABASE));
        else if (multi->watched.len + size > WATCHED_BYTES_MAX)
            resp_write_errorf(out, "ERR the watched keys exceed %d bytes", WATCHED_BYTES_MAX);
        else if (!redis_may_keep(connection, size))
            resp_write_error(out, LIT(NO_MEMORY));
        else
            return true;
    }
    multi->has_failed_watch = true;
    return false;
}

/* False: it has written the error. */
static bool has_room(RedisConnection *connection, size_t size, RespOut out) {
    const RedisMulti *multi = &connection->multi;

    if (multi->queue.bytes.len + multi->watched.len + size > REDIS_UNIT_BYTES_MAX) {
        buf_clear(out.buf);
        resp_write_errorf(out, "ERR the transaction exceeds %d bytes", REDIS_UNIT_BYTES_MAX);
    } else if (!redis_may_keep(connection, size)) {
        buf_clear(out.buf);
        resp_write_error(out, LIT(NO_MEMORY));
    } else {
        return true;
    }
    return false;
}

/* EXEC will run nothing of a failed transaction, so its queue goes at once. */
static void end_queueing(RedisConnection *connection, bool is_queued, RespOut out) {
    RedisMulti *multi = &connection->multi;

    if (is_queued)
        resp_write_simple(out, LIT("QUEUED"));
    multi->is_aborted |= !is_queued;
    if (multi->is_aborted)
        buf_done(&multi->queue.bytes);
    redis_count_kept(connection);
}

static bool may_queue(RedisConnection *connection, const RedisCommand *command, RedisArgs args,
                      RespOut out) {
    if (command->kind == REDIS_KIND_PLAIN)
        return true;
    if (command->id == REDIS_COMMAND_publish && !redis_may_publish(connection, args, out))
        return false;
    if (!redis_use_database(connection, command->name, command->flags, out))
        return false;
    if (claim_bucket(connection))
        return true;
    resp_write_error(out, LIT("ERR " OTHER_DATABASE));
    return false;
}

void redis_multi_add_command(RedisConnection *connection, const RedisCommand *command,
                             RedisArgs args, size_t size, RespOut out) {
    RedisMulti *multi = &connection->multi;

    if (command->id == REDIS_COMMAND_watch) {
        resp_write_error(out, LIT("ERR WATCH inside MULTI is not allowed"));
        return;
    }
    const bool is_queued =
        may_queue(connection, command, args, out) && has_room(connection, size, out);
    if (is_queued && !multi->is_aborted) {
        redis_queue_add_command(&multi->queue, command, args);
        multi->flags |= command->flags;
    }
    end_queueing(connection, is_queued, out);
}

void redis_multi_add_reply(RedisConnection *connection, RespOut out) {
    const bool is_queued = has_room(connection, out.buf->len, out);

    if (is_queued) {
        redis_queue_add_reply(&connection->multi.queue, buf_slice(out.buf));
        buf_clear(out.buf);
    }
    end_queueing(connection, is_queued, out);
}

void redis_run_multi(RedisConnection *connection, RedisArgs args, RespOut out) {
    if (connection->multi.is_open)
        resp_write_error(out, LIT("ERR MULTI calls can not be nested"));
    else
        resp_write_ok(out);
    connection->multi.is_open = true;
}

/* The login's rights may have changed since the commands were queued. */
static void add_unit(RedisConnection *connection, RespOut out) {
    const RedisMulti *multi = &connection->multi;
    const unsigned flags = multi->flags | (multi->watched.len ? REDIS_READS : 0);
    Buf why = {0};

    if (!redis_use_database(connection, LIT("exec"), flags, (RespOut){&why, out.is_resp3})) {
        resp_write_errorf(out, "EXECABORT Transaction discarded because of: %.*s",
                          SLICE_ARG(slice_trim(slice_from_at(buf_slice(&why), 1))));
    } else if (!claim_bucket(connection)) {
        resp_write_error(out, LIT("EXECABORT Transaction discarded because of: " OTHER_DATABASE));
    } else {
        redis_call_add_multi(&connection->pipeline.call, &multi->queue, buf_slice(&multi->watched));
        redis_pipeline_count_unit(connection);
    }
    buf_done(&why);
}

void redis_run_exec(RedisConnection *connection, RedisArgs args, RespOut out) {
    const RedisMulti *multi = &connection->multi;

    if (!multi->is_open) {
        resp_write_error(out, LIT("ERR EXEC without MULTI"));
        return;
    }
    if (multi->is_aborted || multi->has_failed_watch)
        resp_write_error(out, LIT("EXECABORT Transaction discarded because of previous errors."));
    else
        add_unit(connection, out);
    redis_multi_clear(connection);
}

void redis_run_discard(RedisConnection *connection, RedisArgs args, RespOut out) {
    if (!connection->multi.is_open) {
        resp_write_error(out, LIT("ERR DISCARD without MULTI"));
        return;
    }
    redis_multi_clear(connection);
    resp_write_ok(out);
}

/* In a transaction it runs after EXEC has looked at the keys, so it changes nothing. */
void redis_run_unwatch(RedisConnection *connection, RedisArgs args, RespOut out) {
    if (!connection->multi.is_open)
        redis_multi_clear(connection);
    resp_write_ok(out);
}
