/* EVAL and its kin, and SCRIPT, at the leader of a database. */
#include "redis/commands/arguments.h"
#include "redis/database_private.h"
#include "redis/script/script_call.h"
#include "redis/script/script_run.h"

#define NO_SCRIPT "NOSCRIPT No matching script."

enum { HASHED_BYTES_PER_US = 512 };

/* ---- texts ---- */

static Slice scope_of(const Unit *unit) {
    return script_scope(unit->arena, unit->account, unit->request.channel_bucket);
}

static bool refuse_word(Unit *unit, const char *before, Slice word, const char *after) {
    resp_write_errorf(unit_out(unit), "ERR %s%.*s%s", before,
                      SLICE_ARG(slice_first(word, ARGUMENT_QUOTED_BYTES_MAX)), after);
    return false;
}

/* Only no-writes matters here: no replica is stale, and a full bucket judges each unit by itself.
 */
static bool read_flags(Unit *unit, Slice flags, bool *out_may_write) {
    for (Slice flag; flags.len && slice_cut(&flags, ',', &flag);) {
        if (slice_equal(flag, LIT("no-writes")))
            *out_may_write = false;
        else if (!slice_equal(flag, LIT("allow-oom")) && !slice_equal(flag, LIT("allow-stale")) &&
                 !slice_equal(flag, LIT("no-cluster")) &&
                 !slice_equal(flag, LIT("allow-cross-slot-keys")))
            return refuse_word(unit, "Unexpected flag in script shebang: ", flag, "");
    }
    return true;
}

/* This sets the code, which keeps the end of the first line. False: it has written the error. */
static bool read_shebang(Unit *unit, Script *script) {
    const Slice text = script->text;
    bool may_write = true;
    Slice word;

    script->code = text;
    if (!slice_starts_with(text, LIT("#!")))
        return true;
    script->code = slice_from_at(text, slice_find(text, '\n'));
    if (!script->code.len)
        return refuse_word(unit, "Invalid script shebang", (Slice){0}, "");
    Slice line = slice_trim(slice_first(text, text.len - script->code.len));
    if (slice_cut(&line, ' ', &word) && !argument_is(word, "#!lua"))
        return refuse_word(unit, "Could not find scripting engine '", slice_from_at(word, 2), "'");
    while (slice_cut(&line, ' ', &word)) {
        if (word.len && !slice_starts_with(word, LIT("flags=")))
            return refuse_word(unit, "Unknown lua shebang option: ", word, "");
        if (!read_flags(unit, slice_from_at(word, LIT("flags=").len), &may_write))
            return false;
    }
    if (may_write && script->is_read_only)
        return refuse_word(unit, "Can not execute a script with write flag using *_ro command.",
                           (Slice){0}, "");
    script->is_read_only = !may_write;
    return true;
}

/* False means that it has written the error. */
static bool take_text(Unit *unit, Slice text, Script *script) {
    if (text.len > SCRIPT_TEXT_BYTES_MAX) {
        resp_write_errorf(unit_out(unit), "ERR the script exceeds %d bytes", SCRIPT_TEXT_BYTES_MAX);
        return false;
    }
    script->text = text;
    script->sha = script_sha_of(text);
    Shared *cached = script_texts_find(script->scope, &script->sha);
    script->is_cached = cached != NULL;
    shared_unref(cached);
    unit_count_work(unit, text.len / HASHED_BYTES_PER_US);
    return read_shebang(unit, script);
}

/* If the sender may have a text that is missing here, the call ends before this unit. */
static Shared *find_text(Unit *unit, Slice scope, const ScriptSha *sha) {
    const Request *request = &unit->request;
    Shared *cached = script_texts_find(scope, sha);
    Slice text;

    if (cached || unit_has_failed(unit))
        return cached;
    if (!request->has_texts) {
        unit->state = UNIT_LACKS_TEXT;
        return NULL;
    }
    unit_count_work(unit, request->texts.len ? 4 : 0);
    if (!script_call_find_text(request->texts, script_sha_slice(sha), &text) ||
        text.len > SCRIPT_TEXT_BYTES_MAX)
        return NULL;
    script_texts_add(scope, sha, text, false);
    return script_texts_find(scope, sha);
}

static bool is_allowed(Unit *unit) {
    if (scripts_are_allowed())
        return true;
    reply_error(unit, SCRIPTS_ARE_OFF);
    return false;
}

/* ---- running ---- */

static bool read_key_count(Unit *unit, RedisArgs args, size_t *out_count) {
    int64_t count;

    if (!argument_integer(unit, args.at[2], &count))
        return false;
    if (count < 0)
        reply_error(unit, "ERR Number of keys can't be negative");
    else if ((size_t)count > args.len - 3)
        reply_error(unit, "ERR Number of keys can't be greater than number of args");
    *out_count = (size_t)count;
    return count >= 0 && (size_t)count <= args.len - 3;
}

static void eval(Unit *unit, RedisArgs args, bool is_read_only) {
    Script script = {.scope = scope_of(unit), .is_read_only = is_read_only};
    size_t key_count;

    if (is_allowed(unit) && read_key_count(unit, args, &key_count) &&
        take_text(unit, args.at[1], &script))
        script_run(unit, &script, (RedisArgs){args.at + 3, args.len - 3}, key_count);
}

static void eval_sha(Unit *unit, RedisArgs args, bool is_read_only) {
    Script script = {.scope = scope_of(unit), .is_cached = true, .is_read_only = is_read_only};
    size_t key_count;

    if (!script_sha_parse(args.at[1], &script.sha)) {
        reply_error(unit, NO_SCRIPT);
        return;
    }
    if (!is_allowed(unit) || !read_key_count(unit, args, &key_count))
        return;
    Shared *text = find_text(unit, script.scope, &script.sha);
    if (!text) {
        reply_error(unit, NO_SCRIPT);
        return;
    }
    script.text = script_text_slice(text);
    if (read_shebang(unit, &script))
        script_run(unit, &script, (RedisArgs){args.at + 3, args.len - 3}, key_count);
    shared_unref(text);
}

void command_eval(Unit *unit, RedisArgs args) {
    eval(unit, args, false);
}

void command_eval_ro(Unit *unit, RedisArgs args) {
    eval(unit, args, true);
}

void command_evalsha(Unit *unit, RedisArgs args) {
    eval_sha(unit, args, false);
}

void command_evalsha_ro(Unit *unit, RedisArgs args) {
    eval_sha(unit, args, true);
}

/* ---- SCRIPT ---- */

static void load(Unit *unit, Slice text) {
    Script script = {.scope = scope_of(unit)};

    if (!take_text(unit, text, &script) || (!script.is_cached && !script_compile(unit, &script)))
        return;
    script_texts_add(script.scope, &script.sha, text, true);
    resp_write_bulk(unit_out(unit), script_sha_slice(&script.sha));
}

static void exists(Unit *unit, RedisArgs args) {
    const Slice scope = scope_of(unit);
    ScriptSha sha;

    resp_write_array(unit_out(unit), args.len - 2);
    for (size_t i = 2; i < args.len && !unit_has_failed(unit); i++) {
        Shared *text = script_sha_parse(args.at[i], &sha) ? find_text(unit, scope, &sha) : NULL;
        resp_write_integer(unit_out(unit), text != NULL);
        shared_unref(text);
        unit_count_work(unit, 1);
    }
}

/* The texts that the call has brought are older than the flush. */
static void flush(Unit *unit) {
    script_texts_flush(scope_of(unit), INT64_MAX);
    unit->request.texts = (Slice){0};
    unit->request.has_texts = true;
    resp_write_ok(unit_out(unit));
}

/* The port has refused other subcommands, and wrong numbers of arguments. */
void command_script(Unit *unit, RedisArgs args) {
    if (!is_allowed(unit))
        return;
    if (argument_is(args.at[1], "load") && args.len == 3)
        load(unit, args.at[2]);
    else if (argument_is(args.at[1], "exists"))
        exists(unit, args);
    else if (!argument_is(args.at[1], "flush"))
        redis_write_refusal(unit_out(unit), LIT("script"), args.at[1]);
    else if (args.len == 2 || (args.len == 3 && (argument_is(args.at[2], "sync") ||
                                                 argument_is(args.at[2], "async"))))
        flush(unit);
    else
        reply_error(unit, "ERR SCRIPT FLUSH only support SYNC|ASYNC option");
}
