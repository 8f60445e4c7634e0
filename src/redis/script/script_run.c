#include "redis/script/script_run.h"

#include "base/log.h"
#include "object/digests.h"
#include "redis/database_private.h"
#include "redis/script/script_child.h"

enum {
    LOG_BYTES_MAX = 1024,
    HASHED_BYTES_PER_US = 512,
    HASHED_BYTES_PER_STEP = 256 * 1024,
    CHECKED_VALUES_PER_US = 32,
    CHECKED_VALUES_PER_STEP = 4096,
};

/* The unit's replies lend their buffer for the bodies of frames, which begin at mark. So a
 * command's reply is not copied, and counts against the limits of the unit. */
typedef struct Run {
    Unit *unit;
    const Script *script;
    ScriptChild *child;
    Buf *out;
    size_t mark;
    ScriptFrame frame; /* It is the child's last one. */
} Run;

static bool ask(Run *run, ScriptFrameType type) {
    const bool has_answer = script_child_ask(
        run->child, type, slice_from_at(buf_slice(run->out), run->mark), &run->frame);

    run->out->len = run->mark;
    return has_answer;
}

/* ---- what a script asks for ---- */

static const char *find_objection(const Run *run, const RedisCommand *command, RedisArgs args) {
    if (!command || command->kind == REDIS_KIND_REFUSED)
        return "ERR Unknown command called from script";
    if (command->arity > 0 ? args.len != (size_t)command->arity
                           : args.len < (size_t)-command->arity)
        return "ERR Wrong number of args calling command from script";
    if (command->kind == REDIS_KIND_PORT || (command->flags & REDIS_NOT_IN_SCRIPT))
        return "ERR This Redis command is not allowed from script";
    if (((command->flags & REDIS_WRITES) || command->id == REDIS_COMMAND_publish) &&
        run->script->is_read_only)
        return "ERR Write commands are not allowed from read-only scripts.";
    if ((command->flags & REDIS_FLUSHES) && !run->unit->request.may_flush)
        return "NOPERM this user has no permissions to run the 'flushdb' command";
    return NULL;
}

static bool serve_call(Run *run) {
    Unit *unit = run->unit;
    const RespOut out = unit->out;
    RedisArgs args;

    arena_reset(unit->arena);
    if (!script_call_parse(run->frame.body, unit->arena, &unit->out.is_resp3, &args))
        return false;
    const RedisCommand *command = redis_command_find(args.at[0]);
    const char *objection = find_objection(run, command, args);
    if (command && command->kind == REDIS_KIND_REFUSED)
        redis_write_unsupported(out, slice_of_text(objection), command->name);
    else if (objection)
        resp_write_error(out, slice_of_text(objection));
    else
        unit_run_command(unit, args);
    unit->out = out;
    return true;
}

static void serve_sha1(Run *run) {
    Hasher *hasher = hasher_new(DIGEST_BIT(DIGEST_SHA1));
    Digests digests;

    for (Slice rest = run->frame.body; rest.len && !unit_has_failed(run->unit);) {
        const Slice step = slice_first(rest, HASHED_BYTES_PER_STEP);
        hasher_update(hasher, step);
        rest = slice_from_at(rest, step.len);
        unit_count_work(run->unit, step.len / HASHED_BYTES_PER_US);
    }
    hasher_result(hasher, &digests);
    hasher_free(hasher);
    digest_write_hex(run->out, digests_get(&digests, DIGEST_SHA1));
}

/* A script's text is no warning of the server, and must not pass for a line or a fact of its own.
 */
static void serve_log(Run *run) {
    enum { NOTICE = 2 };
    const Slice body = run->frame.body, text = slice_first(slice_from_at(body, 1), LOG_BYTES_MAX);
    const LogLevel level = body.len && body.ptr[0] >= NOTICE ? LOG_INFO_LEVEL : LOG_DEBUG_LEVEL;
    const Stream *stream = unit_stream(run->unit);
    char line[LOG_BYTES_MAX];

    if (!log_wants(level) || !script_child_may_log(run->child))
        return;
    for (size_t i = 0; i < text.len; i++) {
        const char c = text.ptr[i];
        line[i] = c < ' ' || c > '~' || c == '\\' ? '?' : c == '"' ? '\'' : c;
    }
    log_event(level, "A Redis script logs:", "account=%.*s stream=%.*s text=\"%.*s\"",
              SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
              (int)text.len, line);
}

/* False means that the frame is nothing that a script may ask for. */
static bool serve(Run *run) {
    if (run->frame.type == SCRIPT_CALL)
        return serve_call(run);
    if (run->frame.type == SCRIPT_SHA1)
        serve_sha1(run);
    else if (run->frame.type == SCRIPT_LOG)
        serve_log(run);
    return run->frame.type == SCRIPT_SHA1 || run->frame.type == SCRIPT_LOG;
}

/* ---- the steps ---- */

static void take_result(Run *run) {
    ReplyCheck check = {run->frame.body, run->unit->out.is_resp3, 1};
    bool is_reply = run->frame.type == SCRIPT_RESULT;

    for (size_t i = 1; is_reply && check.left && !unit_has_failed(run->unit); i++) {
        is_reply = reply_check_next(&check);
        if (i % CHECKED_VALUES_PER_STEP == 0)
            unit_count_work(run->unit, CHECKED_VALUES_PER_STEP / CHECKED_VALUES_PER_US);
    }
    if (!is_reply || (!check.left && check.rest.len))
        script_child_reject(run->child);
    if (!unit_has_failed(run->unit))
        buf_append(run->out, run->frame.body);
}

/* False means that the child has answered otherwise, and that this has dealt with that. */
static bool compile(Run *run, bool is_loaded) {
    const Script *script = run->script;

    buf_append(run->out, script_sha_slice(&script->sha));
    bytes_append_u32(run->out, (uint32_t)script_child_memory_max(run->child));
    buf_append(run->out, script->code);
    if (!ask(run, SCRIPT_COMPILE))
        return false;
    if (run->frame.type != SCRIPT_DONE) {
        take_result(run);
        return false;
    }
    script_texts_add(script->scope, &script->sha, script->text, is_loaded);
    return true;
}

static bool ask_to_run(Run *run, RedisArgs args, size_t key_count) {
    buf_append(run->out, script_sha_slice(&run->script->sha));
    buf_append_char(run->out, run->unit->out.is_resp3 ? 1 : 0);
    bytes_append_u32(run->out, (uint32_t)key_count);
    for (size_t i = 0; i < args.len; i++)
        script_write_arg(run->out, args.at[i]);
    return ask(run, SCRIPT_RUN);
}

/* A script whose unit has failed unwinds, so that the child keeps what it has compiled. */
static void converse(Run *run) {
    while (!unit_has_failed(run->unit) && serve(run))
        if (!unit_has_failed(run->unit) && !ask(run, SCRIPT_REPLY))
            return;
    run->out->len = run->mark;
    if (unit_has_failed(run->unit) && run->frame.type != SCRIPT_RESULT && !ask(run, SCRIPT_ABORT))
        return;
    take_result(run);
}

static Run begin(Unit *unit, const Script *script) {
    return (Run){unit, script, script_child_begin(unit), unit->out.buf, unit->out.buf->len};
}

bool script_compile(Unit *unit, const Script *script) {
    Run run = begin(unit, script);

    if (!run.child)
        return false;
    const bool has_compiled = compile(&run, true);
    script_child_end(run.child);
    return has_compiled;
}

void script_run(Unit *unit, const Script *script, RedisArgs args, size_t key_count) {
    Run run = begin(unit, script);

    if (!run.child)
        return;
    bool runs = (script->is_cached || compile(&run, false)) && ask_to_run(&run, args, key_count);
    if (runs && run.frame.type == SCRIPT_UNKNOWN)
        runs = compile(&run, false) && ask_to_run(&run, args, key_count);
    if (runs)
        converse(&run);
    script_child_end(run.child);
}
