#include "command/import_command.h"

#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "check/check_command.h"
#include "check/offline_options.h"
#include "check/store_report.h"
#include "cli/printable.h"
#include "command/store_key.h"
#include "io/file_owner.h"
#include "proto/json_members.h"
#include "store/format/path.h"
#include "store/tool/store_access.h"
#include "store/tool/store_path.h"
#include "takeover/takeover_dir.h"

typedef struct Import {
    const char *from, *to, *key_file;
    bool is_dry, is_partial, is_standalone, is_json;
    bool is_for_start; /* the store is a member's: the next start takes its copy over */
} Import;

/* ---- results ---- */

static int not_done(const Import *import, const char *why) {
    Buf out = {0};
    if (import->is_json) {
        buf_append_lit(&out, "{\"done\":false,\"error\":");
        json_write_string(&out, slice_of_text(why));
        buf_append_lit(&out, "}\n");
        store_report_print(stdout, import->is_json, &out);
    } else {
        print_safely(stderr, "holdwater: import: %s\n", why);
    }
    return STORE_NOT_DONE;
}

static bool is_taken(const TakeoverStream *stream, const Import *import) {
    return stream->refusal.len == 0 && !stream->is_there &&
           (import->is_partial || stream->report.problem_count == 0);
}

static void write_json(const Takeover *takeover, const Import *import, Slice problems, Buf *out) {
    TakeoverCounts counts = takeover_count(takeover);
    Slice line;
    bool is_first = true;
    buf_printf(out, "{\"done\":%s", import->is_dry ? "false" : "true");
    json_add_true_if(out, "dry_run", import->is_dry);
    json_add_true_if(out, "cluster_member", import->is_for_start);
    json_add_u64(out, "streams", counts.streams);
    json_add_u64(out, "consumers", counts.consumers);
    json_add_u64(out, "messages", counts.messages);
    json_add_u64(out, "bytes", counts.bytes);
    json_add_name(out, "details");
    buf_append_char(out, '[');
    for (size_t i = 0; i < takeover->streams.len; i++) {
        const TakeoverStream *stream = &takeover->streams.at[i];
        buf_append(out, i ? LIT(",{") : LIT("{"));
        json_add_text(out, "account", stream->dir->account);
        json_add_text(out, "stream", stream->dir->name);
        json_add_bool(out, "taken", is_taken(stream, import));
        json_add_true_if(out, "was_there", stream->is_there);
        json_add_u64(out, "consumers", stream->report.consumers);
        json_add_u64(out, "messages", stream->messages);
        json_add_u64(out, "bytes", stream->bytes);
        buf_append_char(out, '}');
    }
    buf_append_lit(out, "],\"problems\":[");
    while (slice_cut(&problems, '\n', &line))
        if (line.len) {
            if (!is_first)
                buf_append_char(out, ',');
            json_write_string(out, line);
            is_first = false;
        }
    buf_append_lit(out, "]}\n");
}

static void write_text(const Takeover *takeover, const Import *import, Slice problems, Buf *out) {
    TakeoverCounts counts = takeover_count(takeover);
    for (size_t i = 0; i < takeover->streams.len; i++) {
        const TakeoverStream *stream = &takeover->streams.at[i];
        buf_printf(out, "%.*s > %.*s: %llu messages, %llu consumers, %llu bytes%s\n",
                   SLICE_ARG(stream->dir->account), SLICE_ARG(stream->dir->name),
                   (unsigned long long)stream->messages,
                   (unsigned long long)stream->report.consumers, (unsigned long long)stream->bytes,
                   stream->is_there            ? ", was there already"
                   : !is_taken(stream, import) ? ", not taken over"
                                               : "");
    }
    Slice line;
    size_t problems_len = problems.len;
    while (slice_cut(&problems, '\n', &line))
        if (line.len)
            buf_printf(out, "cannot be taken over: %.*s\n", SLICE_ARG(line));
    bool is_refused = import->is_dry && !import->is_partial && problems_len > 0;
    buf_printf(out, "%s%llu streams, %llu consumers, %llu messages, %llu bytes\n",
               is_refused       ? "nothing would be taken over without --partial; with it: "
               : import->is_dry ? "would take over: "
                                : "took over: ",
               (unsigned long long)counts.streams, (unsigned long long)counts.consumers,
               (unsigned long long)counts.messages, (unsigned long long)counts.bytes);
    if (import->is_for_start)
        buf_append_lit(
            out, "This is the store of a cluster's member. Import the other members too, then "
                 "start all: they choose the newest replica of each stream.\n");
}

static int report(const Takeover *takeover, const Import *import) {
    Buf problems = {0}, out = {0};
    bool has_problems = takeover_write_problems(takeover, &problems) > 0;
    (import->is_json ? write_json : write_text)(takeover, import, buf_slice(&problems), &out);
    store_report_print(stdout, import->is_json, &out);
    buf_done(&problems);
    return has_problems ? STORE_DAMAGED : STORE_WHOLE;
}

/* Nothing was taken over, since not all could be. */
static int refuse_whole(const Takeover *takeover, const Import *import) {
    Buf problems = {0}, why = {0};
    (void)takeover_write_problems(takeover, &problems);
    buf_printf(&why, "nothing was taken over; --partial takes the rest:\n%.*s",
               SLICE_ARG(buf_slice(&problems)));
    why.len--; /* the last line's end */
    int code = not_done(import, buf_text(&why));
    buf_done(&problems);
    buf_done(&why);
    return code;
}

/* ---- the work ---- */

static const char *text_of(Status status, uint64_t needed, Buf *scratch) {
    switch (status) {
    case ERR_NOT_FOUND:
        return "there is no stream of nats-server";
    case ERR_BUSY:
        return "a server uses the target";
    case ERR_AGAIN:
        return "nats-server still writes there";
    case ERR_EXISTS:
        return "an account is called as a folder of ours; give another target with -sd";
    case ERR_UNSUPPORTED:
        return "the target has the store of a cluster's member already; give another one with -sd";
    case ERR_DENIED:
        return "the target is encrypted, and not with the key that is given";
    case ERR_FULL:
        buf_printf(scratch, "not enough space: %llu bytes may be needed",
                   (unsigned long long)needed);
        return buf_text(scratch);
    default:
        return status_text(status);
    }
}

/* "<dir>/jetstream" when it is there, or when dir is that of a configuration. */
static char *store_of(const char *dir, bool is_target) {
    Buf path = {0};
    buf_printf(&path, "%s/jetstream", dir);
    Slice name = slice_of_text(dir);
    while (name.len > 1 && name.ptr[name.len - 1] == '/')
        name.len--;
    bool is_there = path_state(buf_text(&path)) != PATH_ABSENT;
    if (!is_there && (!is_target || slice_ends_with(name, LIT("/jetstream")) ||
                      slice_equal(name, LIT("jetstream")))) {
        buf_clear(&path);
        buf_append(&path, name);
    }
    char *store = slice_to_text(buf_slice(&path));
    buf_done(&path);
    return store;
}

/* A store that is there already gets the streams, wherever a server would find it. */
static char *target_of(const char *dir) {
    char *served = store_path_served(dir);
    if (store_path_may_have(served))
        return served;
    mem_free(served);
    return store_of(dir, true);
}

/* Which replica is the newest shows only when the members meet, so a member's files are copied. */
static Status import_into(Takeover *takeover, Import *import, const char *to, uint64_t *out_needed,
                          Buf *out_why) {
    TakeoverFindings found = {0};
    CLEANUP(path_free) char *dir = NULL;
    Status status = takeover_dir_find(to, &dir, &found);
    if (store_access_check(dir, PATH_WRITE, out_why) != OK)
        return ERR_IO;
    if (status != OK)
        return status;
    if (found.has_import && !import->is_standalone && takeover_dir_has_copy(takeover, dir)) {
        for (size_t i = 0; i < takeover->streams.len; i++)
            takeover->streams.at[i].is_there = true;
        return OK;
    }
    if (found.is_begun || found.was_cluster || (found.has_import && !found.was_taken))
        return ERR_UNSUPPORTED;
    import->is_for_start = takeover->store.meta && !found.has_store && !import->is_standalone;
    if (!import->is_for_start)
        return takeover_dir_run(takeover, dir, out_needed);
    takeover_look(takeover);
    return takeover_dir_import(takeover, dir, out_needed);
}

static int take_over(Takeover *takeover, Import *import, const char *to) {
    uint64_t needed = 0;
    Buf scratch = {0};
    Status status = import_into(takeover, import, to, &needed, &scratch);
    if (!scratch.len && (status == ERR_NOT_FOUND || status == ERR_IO))
        return not_done(import, "the target directory cannot be written");
    if (status == ERR_CORRUPT)
        return refuse_whole(takeover, import);
    if (status == OK)
        return report(takeover, import);
    int code =
        not_done(import, scratch.len ? buf_text(&scratch) : text_of(status, needed, &scratch));
    buf_done(&scratch);
    return code;
}

static int run(Import *import, Slice key) {
    Takeover takeover;
    Buf scratch = {0};
    char *from = store_of(import->from, false),
         *to = import->to ? target_of(import->to) : store_of(import->from, false);
    const JetStreamOptions options = offline_options(CIPHER_CHACHA, key);
    int code;
    Status status = takeover_begin(&takeover, from);
    takeover.options = &options;
    takeover.is_partial = import->is_partial;
    if (path_check_local(slice_of_text(import->from), &scratch) != OK ||
        path_check_local(slice_of_text(import->to), &scratch) != OK ||
        path_check(from, PATH_READ, &scratch) != OK) {
        code = not_done(import, buf_text(&scratch));
    } else if (status != OK) {
        code = not_done(import, text_of(status, 0, &scratch));
    } else if (import->is_dry) {
        takeover_look(&takeover);
        code = report(&takeover, import);
    } else {
        code = take_over(&takeover, import, to);
    }
    takeover_done(&takeover);
    mem_free(from);
    mem_free(to);
    buf_done(&scratch);
    return code;
}

static void on_log(LogLevel level, const char *event, const char *facts) {
    (void)level;
    (void)fprintf(stderr, "%s%s%s\n", event, facts[0] ? " " : "", facts);
}

int import_command_run(const Arguments *arguments) {
    Import import = {.from = arguments->words.at[0],
                     .to = flag_text(arguments, "store_dir"),
                     .key_file = flag_text(arguments, "key-file"),
                     .is_dry = flag_is_given(arguments, "dry-run"),
                     .is_partial = flag_is_given(arguments, "partial"),
                     .is_standalone = flag_is_given(arguments, "standalone"),
                     .is_json = flag_is_given(arguments, "json")};
    char *key;
    file_owner_follow_folders();
    log_init(on_log, import.is_json ? LOG_ERROR : LOG_WARN);
    Status status = store_key_read(import.key_file, &key);
    int code = status == OK ? run(&import, slice_of_text(key))
                            : not_done(&import, "the key file holds no key");
    mem_free(key);
    return code;
}
