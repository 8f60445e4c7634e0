#include "redis/script/script_call.h"

#include "base/map.h"
#include "proto/redis/resp_parse.h"
#include "redis/request.h"
#include "redis/script/script_news.h"
#include "redis/script/script_texts.h"
#include "stream/call/jetstream_root.h"

/* A call carries no more texts, so that the leader finds each of them quickly. */
enum { TEXTS_MAX = 1000 };

static bool is_command(RedisArgs args, Slice name) {
    return args.len >= 2 && slice_equal_ignoring_case(args.at[0], name);
}

static bool is_subcommand(RedisArgs args, Slice name) {
    return is_command(args, LIT("script")) && slice_equal_ignoring_case(args.at[1], name);
}

/* Each text follows its hash, and both are written as arguments. */
bool script_call_find_text(Slice texts, Slice sha, Slice *out_text) {
    for (Slice name; script_cut_arg(&texts, &name) && script_cut_arg(&texts, out_text);)
        if (slice_equal(name, sha))
            return true;
    return false;
}

typedef struct Texts {
    Buf *out;
    Slice scope;
    Map seen;
} Texts;

static void write_text(Texts *texts, Slice name) {
    ScriptSha sha;

    if (texts->seen.len == TEXTS_MAX || texts->out->len > SCRIPT_SCOPE_BYTES_MAX ||
        !script_sha_parse(name, &sha) || map_get(&texts->seen, name))
        return;
    Shared *text = script_texts_find(texts->scope, &sha);
    if (!text)
        return;
    (void)map_put(&texts->seen, name, texts);
    script_write_arg(texts->out, script_sha_slice(&sha));
    script_write_arg(texts->out, script_text_slice(text));
    shared_unref(text);
}

static void write_texts_of(Texts *texts, RedisArgs args) {
    if (is_command(args, LIT("evalsha")) || is_command(args, LIT("evalsha_ro")))
        write_text(texts, args.at[1]);
    for (size_t i = 2; i < args.len && is_subcommand(args, LIT("exists")); i++)
        write_text(texts, args.at[i]);
}

void script_call_write_texts(Buf *out, const RedisAccess *access, Slice units) {
    Arena *arena = access->js->home->turn;
    Texts texts = {out, script_scope(arena, access->account, access->channel_bucket)};

    for (RequestItem item, queued; request_read_unit(&units, arena, &item);) {
        write_texts_of(&texts, item.args);
        while (request_read_queued(&item.queue, arena, &queued))
            write_texts_of(&texts, queued.args);
    }
    map_done(&texts.seen);
}

/* This takes the command's reply. An error may be that of a script that does not compile. */
static void note_command(Worker *home, Slice scope, RedisArgs args, Slice *replies) {
    const bool has_failed = !replies->len || replies->ptr[0] == '-';
    const bool is_loaded = args.len == 3 && is_subcommand(args, LIT("load"));

    *replies = slice_from_at(*replies, resp_reply_size(*replies));
    if (has_failed)
        return;
    if (is_subcommand(args, LIT("flush"))) {
        script_texts_flush(scope, INT64_MAX);
        script_news_tell_flush(home, scope);
    } else if (is_loaded || is_command(args, LIT("eval")) || is_command(args, LIT("eval_ro"))) {
        const Slice text = args.at[is_loaded ? 2 : 1];
        if (text.len > SCRIPT_TEXT_BYTES_MAX)
            return;
        const ScriptSha sha = script_sha_of(text);
        script_texts_add(scope, &sha, text, is_loaded);
        if (is_loaded)
            script_news_tell_load(home, scope, text);
    }
}

void script_call_note_answer(const RedisAccess *access, Slice units, Slice replies) {
    if (!jetstream_is_clustered(access->js))
        return;
    Arena *arena = access->js->home->turn;
    const Slice scope = script_scope(arena, access->account, access->channel_bucket);
    for (RequestItem item, queued; request_read_unit(&units, arena, &item);) {
        /* A MULTI that has run has an array of replies. */
        if (item.args.len || !slice_starts_with(replies, LIT("*")) ||
            slice_starts_with(replies, LIT("*-"))) {
            note_command(access->js->home, scope, item.args, &replies);
            continue;
        }
        replies = slice_from_at(replies, slice_find(replies, '\n') + 1);
        while (request_read_queued(&item.queue, arena, &queued))
            note_command(access->js->home, scope, queued.args, &replies);
    }
}
