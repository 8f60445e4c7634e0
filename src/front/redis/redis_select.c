/* The selected database and the login's rights on it; SELECT and FLUSHALL. */
#include "base/bytes.h"
#include "bus/extensions.h"
#include "front/client/client_logins.h"
#include "front/redis/redis_channels.h"
#include "proto/bucket.h"

static Slice bucket_of(const RedisConnection *connection, size_t database) {
    return redis_database_bucket(connection->client, redis_configured(connection), database);
}

static size_t database_count(const RedisConnection *connection) {
    return redis_database_count(connection->client, redis_configured(connection));
}

const StreamRef *redis_find_bucket(const RedisConnection *connection, Slice bucket) {
    Worker *home = connection->conn->home;

    return home->jetstream ? jetstream_find(home->jetstream, client_account(connection->client),
                                            bucket_kv_stream(home->turn, bucket))
                           : NULL;
}

unsigned redis_replicas(RedisConnection *connection) {
    const StreamRef *ref =
        redis_find_bucket(connection, bucket_of(connection, connection->database));
    return ref ? ref->replication.replicas : 0;
}

/* The result does not point into the settings, which a reload frees. */
static DeclaredBucket find_declared(const RedisConnection *connection) {
    const RedisSettings *settings = &connection->worker->settings;
    const Slice account = account_name(client_account(connection->client)),
                name = buf_slice(&connection->bucket);

    for (size_t i = 0; i < settings->declared.len; i++) {
        DeclaredBucket bucket = settings->declared.at[i];
        if (slice_equal(bucket.name, name) && slice_equal(bucket.account, account)) {
            bucket.account = account;
            bucket.name = name;
            bucket.public_keys = (Slice){0};
            return bucket;
        }
    }
    return (DeclaredBucket){0};
}

/* A call borrows the bucket's name, so it must be empty. */
static void look_up(RedisConnection *connection, size_t database) {
    redis_set_text(&connection->bucket, bucket_of(connection, database));
    connection->rights = connection->bucket.len
                             ? redis_rights_on(connection->client, buf_slice(&connection->bucket))
                             : (RedisRights){0};
    author_text_write(&connection->author, client_author(client_port(connection->client)));
    connection->declared = find_declared(connection);

    const Channels channels = redis_channels_of(connection);
    redis_set_text(&connection->channel_bucket, channels.bucket);
    connection->may_publish_all = extensions_may_publish(
        client_port(connection->client), channels_subject(channels, CHANNEL_PATTERN, LIT("*")));
}

/* False: it has written the error. */
static bool prepare_call(RedisConnection *connection, RespOut out) {
    JetStream *js = connection->conn->home->jetstream;
    Account *account = client_account(connection->client);

    if (!js || !jetstream_enabled_account(js, account_name(account))) {
        resp_write_error(out, LIT("ERR JetStream is not enabled for this account"));
        return false;
    }
    connection->pipeline.access =
        (RedisAccess){.js = js,
                      .account = account,
                      .bucket = buf_slice(&connection->bucket),
                      .channel_bucket = buf_slice(&connection->channel_bucket),
                      .may_publish = connection->may_publish_all,
                      .author = author_text(&connection->author),
                      .value_bytes_max = client_payload_max(connection->client),
                      .is_resp3 = connection->is_resp3,
                      .declared = connection->declared.name.len ? &connection->declared : NULL,
                      .may_write = connection->rights.flags & REDIS_WRITES,
                      .may_flush = connection->rights.flags & REDIS_FLUSHES,
                      .may_create = connection->rights.may_create};
    const Slice host = slice_first(client_host(connection->client), REDIS_HOST_BYTES - 1);
    bytes_keep(&(char *){connection->pipeline.access.host}, host);
    return true;
}

static void write_no_permission(RespOut out, Slice command, Slice bucket) {
    resp_write_errorf(out,
                      "NOPERM this user has no permissions to run the '%.*s' command on the "
                      "bucket %.*s",
                      SLICE_ARG(command), SLICE_ARG(bucket));
}

bool redis_use_database(RedisConnection *connection, Slice command, unsigned flags, RespOut out) {
    if (!connection->knows_database)
        look_up(connection, connection->database);
    connection->knows_database = true;

    const Slice bucket = buf_slice(&connection->bucket);
    if (bucket.len == 0)
        resp_write_error(out, LIT("NOPERM this user no longer has the selected database"));
    else if (!redis_rights_allow(connection->rights, flags))
        write_no_permission(out, command, bucket);
    else
        return !redis_pipeline_is_empty(connection) || prepare_call(connection, out);
    return false;
}

void redis_run_select(RedisConnection *connection, RedisArgs args, RespOut out) {
    int64_t number;

    if (!resp_parse_integer(args.at[1], &number) || number < INT32_MIN || number > INT32_MAX) {
        resp_write_error(out, LIT("ERR value is not an integer or out of range"));
    } else if (number < 0 || (size_t)number >= database_count(connection)) {
        resp_write_error(out, LIT("ERR DB index is out of range"));
    } else if (connection->multi.is_open && (size_t)number != connection->database) {
        resp_write_error(out, LIT("ERR a transaction stays within one database"));
        redis_reject(connection, out);
    } else {
        connection->database = (size_t)number;
        connection->knows_database = false;
        resp_write_ok(out);
    }
}

/* ---- FLUSHALL ---- */

static RedisArgs flushdb_args(void) {
    return (RedisArgs){&REDIS_COMMANDS[REDIS_COMMAND_flushdb].name, 1};
}

/* This adds a FLUSHDB to the call, or writes the reply. The rights may have changed meanwhile. */
static void flush_next(RedisConnection *connection, RespOut out) {
    connection->knows_database = connection->is_flushing_all = false;
    if (connection->next_flushed >= database_count(connection)) {
        resp_write_ok(out);
        return;
    }
    look_up(connection, connection->next_flushed++);
    if (!(connection->rights.flags & REDIS_FLUSHES)) {
        write_no_permission(out, LIT("flushall"), buf_slice(&connection->bucket));
    } else if (prepare_call(connection, out)) {
        redis_call_add_command(&connection->pipeline.call, &REDIS_COMMANDS[REDIS_COMMAND_flushdb],
                               flushdb_args());
        connection->is_flushing_all = connection->pipeline.ends_call = true;
    }
}

void redis_on_flushed(RedisConnection *connection, Slice reply) {
    const RespOut out = redis_out(connection);

    connection->is_flushing_all = false;
    if (slice_starts_with(reply, LIT("+")))
        flush_next(connection, out);
    else
        buf_append(out.buf, reply);
    redis_send(connection, out);
}

void redis_run_flushall(RedisConnection *connection, RedisArgs args, RespOut out) {
    const size_t count = database_count(connection);

    if (args.len > 2 || (args.len == 2 && !redis_is_word(args.at[1], "sync") &&
                         !redis_is_word(args.at[1], "async"))) {
        resp_write_error(out, LIT("ERR syntax error"));
        if (connection->multi.is_open)
            redis_multi_add_reply(connection, out);
        return;
    }
    if (connection->multi.is_open && count == 1) {
        redis_multi_add_command(connection, &REDIS_COMMANDS[REDIS_COMMAND_flushdb], flushdb_args(),
                                0, out);
        return;
    }
    if (connection->multi.is_open) {
        resp_write_error(out, LIT("ERR a transaction stays within one database: use FLUSHDB"));
        redis_reject(connection, out);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        const Slice bucket = bucket_of(connection, i);
        if (!(redis_rights_on(connection->client, bucket).flags & REDIS_FLUSHES)) {
            write_no_permission(out, LIT("flushall"), bucket);
            return;
        }
    }
    connection->next_flushed = 0;
    flush_next(connection, out);
}
