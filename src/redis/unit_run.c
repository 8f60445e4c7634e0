/* Runs the units of a call, each as a whole or not at all. */
#include "redis/database_private.h"

static void (*const COMMANDS[REDIS_COMMAND_COUNT])(Unit *unit, RedisArgs args) = {
#define DATABASE(name, ...) [REDIS_COMMAND_##name] = command_##name,
#include "proto/redis/redis_commands.def"
};

static uint64_t puts_of(const Unit *unit) {
    return unit->round ? unit->round->writes.puts : 0;
}

void unit_run_command(Unit *unit, RedisArgs args) {
    const RedisCommand *command = redis_command_check(args, unit->out);
    const uint64_t puts = puts_of(unit);

    if (command && command->kind == REDIS_KIND_PLAIN)
        redis_run_plain(command, args, unit->now_ns, unit->out);
    else if (command && COMMANDS[command->id])
        COMMANDS[command->id](unit, args);
    else if (command)
        redis_write_refusal(unit->out, command->name, (Slice){0});
    if (unit->collections)
        collections_close(unit);
    if (command && puts_of(unit) != puts)
        unit_note_writes(unit, command, puts_of(unit) - puts);
    unit_count_work(unit, 1);
}

/* A read has the turn's arena. */
static void end_command(Unit *unit) {
    stored_msg_done(&unit->read);
    unit->read = (StoredMsg){0};
    if (unit->round)
        arena_reset(unit->arena);
}

static void run_multi(Unit *unit, const RequestItem *multi) {
    Slice queue = multi->queue;
    RequestItem item;

    if (watched_keys_have_changed(unit, multi->watched)) {
        resp_write_null_array(unit->out);
        return;
    }
    resp_write_array(unit->out, multi->count);
    for (uint64_t i = 0; i < multi->count && !unit_has_failed(unit); i++) {
        if (!request_read_queued(&queue, unit->arena, &item))
            unit_fail(unit, "ERR the bucket's leader needs a newer release");
        else if (item.args.len == 3 && slice_equal_ignoring_case(item.args.at[0], LIT("publish")))
            unit_publish(unit, item.args);
        else if (item.args.len)
            unit_run_command(unit, item.args);
        else
            buf_append(unit->out.buf, item.reply);
        end_command(unit);
    }
}

static bool is_flush(RedisArgs args) {
    return args.len && slice_equal_ignoring_case(args.at[0], LIT("flushdb")) &&
           (args.len == 1 ||
            (args.len == 2 && (slice_equal_ignoring_case(args.at[1], LIT("sync")) ||
                               slice_equal_ignoring_case(args.at[1], LIT("async")))));
}

size_t request_flush_bytes(const Request *request, Arena *arena) {
    Slice rest = request->units;
    RequestItem item;

    return request_read_unit(&rest, arena, &item) && is_flush(item.args)
               ? request->units.len - rest.len
               : 0;
}

static void run_item(Unit *unit, const RequestItem *item) {
    const Stream *stream = unit_stream(unit);

    if (!item->args.len)
        run_multi(unit, item);
    else if (unit_comes_behind_waiters(unit, item->args))
        resp_write_null_array(unit->out);
    else if (!stream || !is_flush(item->args))
        unit_run_command(unit, item->args);
    else if (stream->config->deny_purge)
        unit_fail(unit, "ERR the bucket's stream denies purges");
    else
        unit->state = UNIT_POSTPONED;
    if (item->args.len)
        unit_block_if_null(unit);
}

void unit_begin(Unit *unit, int64_t now_ns) {
    unit->now_ns = now_ns;
    unit->reply_at = unit->out.buf->len;
    unit->granted_bytes = 0;
    unit->list_growth = 0;
    unit->expiry_puts = 0;
    unit->puts_before = puts_of(unit);
    unit->has_taken_element = unit->has_taken_member = unit->has_renamed = false;
}

bool unit_end(Unit *unit) {
    Writes *writes = unit->round ? &unit->round->writes : NULL;

    end_command(unit);
    if (!writes || !writes->of_unit.len)
        return false;
    if (!unit_has_failed(unit))
        unit_check_room(unit);
    (unit_has_failed(unit) ? writes_drop_unit : writes_keep_unit)(writes);
    return !unit_has_failed(unit);
}

/* The unit is dropped. This deletes the key that has lost a page, and says whether it could. */
static bool delete_evicted(Unit *unit) {
    const Slice key = arena_copy(unit->arena, buf_slice(&unit->error));
    Value value;

    unit->state = UNIT_GOOD;
    if (unit_get(unit, key, &value) && value.tree == unit->evicted_tree)
        (void)unit_delete(unit, key);
    else /* The unit itself had renamed it. */
        unit_fail(unit, "ERR a key of this command has been evicted");
    return unit_end(unit);
}

void unit_begin_call(Unit *unit, ApiCall *call, const Request *request, Buf *out) {
    unit->call = call;
    if (call)
        call->client = request->client;
    unit->request = *request;
    unit->unseen_bytes = request->units.len;
    unit->out = (RespOut){out, request->is_resp3};
    unit->replies_at = unit->reply_at = out->len;
    unit->done = unit->written = (CallAnswer){0};
    unit->state = UNIT_GOOD;
    buf_reset(&unit->watched);
    buf_reset(&unit->published);
}

bool unit_run_next(Unit *unit, int64_t now_ns) {
    Buf *out = unit->out.buf;
    Slice rest = unit->request.units;
    RequestItem item;

    if (!rest.len || unit->done.replies.len + unit->done.published.len >= CALL_REPLY_BYTES_MAX)
        return false;
    prefetch_next_units(unit);
    unit_begin(unit, now_ns);
    if (request_read_unit(&rest, unit->arena, &item))
        run_item(unit, &item);
    else
        unit_fail(unit, "ERR the bucket's leader needs a newer release");
    const bool has_written = unit_end(unit);
    if (unit_has_failed(unit)) {
        out->len = unit->reply_at;
        unit->watched.len = unit->done.watched.len;
        unit->published.len = unit->done.published.len;
        if (unit->state == UNIT_EVICTED && delete_evicted(unit))
            return true;
        if (unit->state != UNIT_FAILED)
            return false;
        resp_write_error(unit->out, buf_slice(&unit->error));
        unit->state = UNIT_GOOD;
    }
    unit->done.units++;
    unit->done.request_bytes += (uint32_t)(unit->request.units.len - rest.len);
    unit->done.replies.len = out->len - unit->replies_at;
    unit->done.watched.len = unit->watched.len;
    unit->done.published.len = unit->published.len;
    unit->request.units = rest;
    if (has_written)
        unit->written = unit->done;
    return true;
}

void unit_end_call(Unit *unit) {
    unit->done.watched.ptr = unit->watched.ptr;
    unit->done.published.ptr = unit->published.ptr;
    unit->done.awaited = buf_slice(&unit->awaited);
    call_answer_write_end(unit->out.buf, &unit->done);
    buf_reset(&unit->awaited);
    buf_reset(&unit->published);
}
