/* Decides where a command runs: in the call, in the open MULTI, or at the connection. */
#include "base/ascii.h"
#include "front/redis/redis_channels.h"
#include "io/clock.h"
#include "redis/script/script_call.h"

enum {
    /* It may run while earlier commands are in the call. The others wait until that is answered. */
    PASSES_CALL = 1 << 0,
    /* It acts on an open MULTI. The reply of any other takes its place in the queue. */
    ACTS_ON_MULTI = 1 << 1,
    NOT_IN_MULTI = 1 << 2,
};

/* A larger PING or ECHO waits for the call, so that its reply need not. */
enum { PASSING_BYTES_MAX = 1024 };

typedef struct PortCommand {
    RedisHandler *run;
    unsigned flags;
} PortCommand;

static RedisHandler run_function, run_module, run_quit, run_read_mode;

static const PortCommand PORT_COMMANDS[REDIS_COMMAND_COUNT] = {
    [REDIS_COMMAND_auth] = {redis_run_auth, NOT_IN_MULTI},
    [REDIS_COMMAND_client] = {redis_run_client},
    [REDIS_COMMAND_command] = {redis_run_command},
    [REDIS_COMMAND_config] = {redis_run_config},
    [REDIS_COMMAND_discard] = {redis_run_discard, PASSES_CALL | ACTS_ON_MULTI},
    [REDIS_COMMAND_exec] = {redis_run_exec, PASSES_CALL | ACTS_ON_MULTI},
    [REDIS_COMMAND_flushall] = {redis_run_flushall, ACTS_ON_MULTI},
    [REDIS_COMMAND_function] = {run_function},
    [REDIS_COMMAND_hello] = {redis_run_hello, NOT_IN_MULTI},
    [REDIS_COMMAND_info] = {redis_run_info},
    [REDIS_COMMAND_module] = {run_module},
    [REDIS_COMMAND_multi] = {redis_run_multi, PASSES_CALL | ACTS_ON_MULTI},
    [REDIS_COMMAND_psubscribe] = {redis_run_psubscribe, NOT_IN_MULTI},
    [REDIS_COMMAND_publish] = {redis_run_publish},
    [REDIS_COMMAND_pubsub] = {redis_run_pubsub},
    [REDIS_COMMAND_punsubscribe] = {redis_run_punsubscribe, NOT_IN_MULTI},
    [REDIS_COMMAND_quit] = {run_quit, ACTS_ON_MULTI},
    [REDIS_COMMAND_readonly] = {run_read_mode},
    [REDIS_COMMAND_readwrite] = {run_read_mode},
    [REDIS_COMMAND_reset] = {redis_run_reset, ACTS_ON_MULTI},
    [REDIS_COMMAND_role] = {redis_run_role},
    [REDIS_COMMAND_select] = {redis_run_select},
    [REDIS_COMMAND_sentinel] = {redis_run_sentinel},
    [REDIS_COMMAND_subscribe] = {redis_run_subscribe, NOT_IN_MULTI},
    [REDIS_COMMAND_unsubscribe] = {redis_run_unsubscribe, NOT_IN_MULTI},
    [REDIS_COMMAND_unwatch] = {redis_run_unwatch, PASSES_CALL},
    [REDIS_COMMAND_wait] = {redis_run_wait, PASSES_CALL},
    [REDIS_COMMAND_waitaof] = {redis_run_waitaof},
};

static void run_quit(RedisConnection *connection, RedisArgs args, RespOut out) {
    resp_write_ok(out);
    redis_send(connection, out);
    client_close(connection->client, CLOSE_CLIENT, NULL);
}

/* There are no functions, so FLUSH has nothing to do. Test suites send it to clean a server. */
static void run_function(RedisConnection *connection, RedisArgs args, RespOut out) {
    if (!redis_is_word(args.at[1], "flush"))
        redis_refuse_subcommand(connection, args, out);
    else if (args.len > 3 || (args.len == 3 && !redis_is_word(args.at[2], "sync") &&
                              !redis_is_word(args.at[2], "async")))
        resp_write_error(out, LIT("ERR FUNCTION FLUSH only supports SYNC|ASYNC option"));
    else
        resp_write_ok(out);
}

/* There are no modules. Tools ask for the list when they connect, to choose their commands. */
static void run_module(RedisConnection *connection, RedisArgs args, RespOut out) {
    if (!redis_is_word(args.at[1], "list"))
        redis_refuse_subcommand(connection, args, out);
    else if (redis_check_arity(connection, args, 2, 2, out))
        resp_write_array(out, 0);
}

/* READONLY allows stale reads, and the port makes none. redis-cli sends it for --bigkeys. */
static void run_read_mode(RedisConnection *connection, RedisArgs args, RespOut out) {
    resp_write_ok(out);
}

/* Load balancers check with PING. Redis answers so on a replica that has lost its master. */
static void run_plain(const RedisConnection *connection, const RedisCommand *command,
                      RedisArgs args, RespOut out) {
    if (command->id == REDIS_COMMAND_ping && !redis_has_majority(connection->worker))
        resp_write_error(out,
                         LIT("MASTERDOWN Link with MASTER is down and replica-serve-stale-data "
                             "is set to 'no'. (This server reaches no majority of its "
                             "cluster)"));
    else
        redis_run_plain(command, args, clock_wall_ns(), out);
}

void redis_reject(RedisConnection *connection, RespOut out) {
    connection->multi.is_aborted |= connection->multi.is_open;
    redis_send(connection, out);
}

void redis_refuse_subcommand(RedisConnection *connection, RedisArgs args, RespOut out) {
    connection->worker->stats.refusals[connection->last_command->id]++;
    redis_write_refusal(out, connection->last_command->name, args.at[1]);
    redis_reject(connection, out);
}

bool redis_check_arity(RedisConnection *connection, RedisArgs args, size_t min, size_t max,
                       RespOut out) {
    Buf name = {0};

    if (args.len >= min && args.len <= max)
        return true;
    buf_printf(&name, "%.*s|", SLICE_ARG(connection->last_command->name));
    for (size_t i = 0; i < args.at[1].len; i++)
        buf_append_char(&name, ascii_lower(args.at[1].ptr[i]));
    redis_write_arity_error(out, buf_slice(&name));
    redis_reject(connection, out);
    buf_done(&name);
    return false;
}

/* redis_command_check has written why the request cannot run. */
static void reject_request(RedisConnection *connection, RedisArgs args, RespOut out) {
    const RedisCommand *command = redis_command_find(args.at[0]);

    if (!command) {
        connection->worker->stats.unknown_commands++;
    } else if (command->kind == REDIS_KIND_REFUSED) {
        connection->worker->stats.refusals[command->id]++;
    } else if (command->id == REDIS_COMMAND_exec) {
        buf_clear(out.buf);
        resp_write_error(out, LIT("EXECABORT Transaction discarded because of: wrong number of "
                                  "arguments for 'exec' command"));
        redis_multi_clear(connection);
    }
    redis_reject(connection, out);
}

static bool run_at_port(RedisConnection *connection, const RedisCommand *command, RedisArgs args,
                        RespOut out) {
    const PortCommand *row = &PORT_COMMANDS[command->id];
    const RedisMulti *multi = &connection->multi;

    if (!(row->flags & PASSES_CALL) && !redis_pipeline_is_empty(connection))
        return false;
    if (command->id == REDIS_COMMAND_exec &&
        !redis_pipeline_has_room(connection, multi->queue.bytes.len + multi->watched.len))
        return false;
    if (multi->is_open && (row->flags & NOT_IN_MULTI)) {
        resp_write_error(out, LIT("ERR Command not allowed inside a transaction"));
        redis_reject(connection, out);
        return true;
    }
    row->run(connection, args, out);
    if (multi->is_open && !(row->flags & ACTS_ON_MULTI) && out.buf->len)
        redis_multi_add_reply(connection, out);
    return true;
}

static bool run_at_leader(RedisConnection *connection, const RedisCommand *command, RedisArgs args,
                          size_t size, RespOut out) {
    if (!redis_pipeline_has_room(connection, size))
        return false;
    if (command->id == REDIS_COMMAND_watch) {
        if (!redis_multi_may_watch(connection, size, out))
            return true;
        /* What follows may need what it has seen. */
        connection->pipeline.ends_call = connection->pipeline.ends_with_watch = true;
    } else if (!redis_use_database(connection, command->name, command->flags, out)) {
        return true;
    }
    redis_call_add_command(&connection->pipeline.call, command, args);
    redis_pipeline_count_unit(connection);
    return true;
}

static bool run(RedisConnection *connection, const RedisCommand *command, RedisArgs args,
                size_t size, RespOut out) {
    connection->last_command = command;
    if (redis_run_while_subscribed(connection, command, args, out))
        return true;
    if (is_script_command(command) && !redis_script_admit(connection, command, args, out))
        return true;
    /* A PUBLISH needs the leader only as a part of a unit. */
    if (command->kind == REDIS_KIND_PORT ||
        (command->id == REDIS_COMMAND_publish && !connection->multi.is_open))
        return run_at_port(connection, command, args, out);
    if (connection->multi.is_open)
        redis_multi_add_command(connection, command, args, size, out);
    else if (command->kind == REDIS_KIND_DATABASE)
        return run_at_leader(connection, command, args, size, out);
    else if (size > PASSING_BYTES_MAX && !redis_pipeline_is_empty(connection))
        return false;
    else
        run_plain(connection, command, args, out);
    return true;
}

bool redis_dispatch(RedisConnection *connection, RedisArgs args, size_t size) {
    const RespOut out = redis_out(connection);
    const RedisCommand *command = redis_command_check(args, out);

    if (!command) {
        reject_request(connection, args, out);
        return true;
    }
    if (client_user(connection->client) || (command->flags & REDIS_BEFORE_LOGIN)) {
        /* HELLO without AUTH needs a login too, and its handler may begin one. */
        const bool had_tried = connection->login.has_tried_unasked;
        if (!run(connection, command, args, size, out) ||
            (!had_tried && connection->login.has_tried_unasked))
            return false;
    } else if (redis_log_in_unasked(connection, REDIS_LOGIN_UNASKED)) {
        return false;
    } else {
        resp_write_error(out, LIT("NOAUTH Authentication required."));
    }
    redis_send(connection, out);
    return true;
}
