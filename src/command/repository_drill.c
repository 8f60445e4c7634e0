/* backup --drill: restores each server's store in turn, checks it, and reads all its messages. */
#include <inttypes.h>

#include "backup/download.h"
#include "backup/membership.h"
#include "base/log.h"
#include "base/sort.h"
#include "catalog/store_summary.h"
#include "check/check_command.h"
#include "check/offline_options.h"
#include "command/object_check.h"
#include "command/repository_private.h"
#include "command/work_dir.h"
#include "io/clock.h"
#include "io/process.h"
#include "proto/bucket.h"
#include "proto/json_members.h"
#include "proto/timefmt.h"
#include "store/format/path.h"
#include "stream/config/s3_metadata.h"
#include "takeover/standalone.h"

typedef struct Counts {
    uint64_t messages, bytes, objects, consumers, last_seq;
} Counts;

typedef struct DrilledStream {
    Slice label, account, name;
    Counts counts; /* of the copy that reaches furthest */
    uint64_t copies;
} DrilledStream;

typedef struct Drill {
    OpenTarget source;
    Map by_label;
    VEC(DrilledStream *) streams;
    RestoreChoice choice; /* of the last server */
    int64_t began_ns;
    uint64_t began_mono_ns, servers;
    uint64_t overdue_servers;
    Buf errors, warnings; /* lines */

    /* What is being read. */
    const char *server;
    Counts counts;
    ObjectCheck objects;
} Drill;

static void note(const Drill *drill, Buf *out, Slice label, Slice lines) {
    for (Slice line; lines.len && slice_cut(&lines, '\n', &line);)
        buf_printf(out, "backup of %s: %.*s%s%.*s\n", drill->server, SLICE_ARG(label),
                   label.len ? ": " : "", SLICE_ARG(line));
}

static bool is_stopped(const Drill *drill) {
    return atomic_count_get(drill->source.command->job.is_stopped);
}

/* ---- streams ---- */

static DrilledStream *need_stream(Drill *drill, const VisitedStream *read) {
    Arena *arena = drill->source.arena;
    Buf label = {0};
    json_go_escape(&label, read->account);
    buf_append_lit(&label, " > ");
    json_go_escape(&label, read->name);
    DrilledStream *stream = map_get(&drill->by_label, buf_slice(&label));
    if (!stream) {
        stream = arena_alloc(arena, sizeof *stream);
        *stream = (DrilledStream){arena_copy(arena, buf_slice(&label)),
                                  arena_copy(arena, read->account), arena_copy(arena, read->name)};
        map_put(&drill->by_label, stream->label, stream);
        vec_push(&drill->streams, stream);
    }
    buf_done(&label);
    return stream;
}

static bool on_item(void *cookie, const VisitedStream *read, const ArchiveItem *item) {
    Drill *drill = cookie;
    drill->counts.consumers += item->kind == ARCHIVE_CONSUMER;
    if (item->kind != ARCHIVE_MESSAGE)
        return true;
    if (drill->counts.messages++ == 0)
        drill->objects.limited_until_ns = s3_metadata_limited_until_ns(read->config);
    drill->counts.bytes += item->headers.len + item->payload.len;
    drill->counts.last_seq = item->seq;
    if (bucket_is_object_stream(read->name))
        object_check_add(&drill->objects, item);
    return !is_stopped(drill);
}

static void on_end(void *cookie, const VisitedStream *read) {
    Drill *drill = cookie;
    DrilledStream *stream = need_stream(drill, read);
    ObjectCheck *objects = &drill->objects;
    Buf errors = {0};
    drill->counts.objects = objects->objects;
    if (read->config && (stream->copies++ == 0 || drill->counts.last_seq > stream->counts.last_seq))
        stream->counts = drill->counts;
    if (read->corrupt_messages)
        buf_printf(&errors, "%" PRIu64 " messages are corrupt\n", read->corrupt_messages);
    if (objects->corrupt)
        buf_printf(&errors,
                   "%" PRIu64 " objects do not have their size or digest, the first is %s\n",
                   objects->corrupt, buf_text(&objects->first_corrupt));
    note(drill, &drill->errors, stream->label, buf_slice(&errors));
    note(drill, &drill->warnings, stream->label, read->problems);
    buf_done(&errors);
    object_check_done(objects);
    *objects = (ObjectCheck){0};
    drill->counts = (Counts){0};
}

/* ---- servers ---- */

static Status read_store(Drill *drill, const char *dir) {
    const Slice key = drill->source.command->job.key;
    StoreSummary summary;
    Buf report = {0};
    int code = STORE_WHOLE;
    Status status = store_summary_read(dir, key, NULL, &summary);
    JetStreamOptions options =
        offline_options(summary.cipher, summary.cipher == CIPHER_NONE ? (Slice){0} : key);
    options.journal.log.dir = dir;
    store_summary_done(&summary);
    if (status == OK)
        status = check_command_write(dir, key, false, &report, &code);
    if (code != STORE_WHOLE)
        note(drill, &drill->errors, LIT("check-store"), buf_slice(&report));
    buf_done(&report);
    return status == OK ? standalone_read(&options, &(StreamVisitor){on_item, on_end, drill})
                        : status;
}

static void restore_and_read(Drill *drill, Repository *repository, const char *work_dir) {
    const RepositoryCommand *command = drill->source.command;
    CLEANUP(path_free) char *dir = path_join(work_dir, repository->folder);
    Download download = {repository,       drill->choice,     dir,
                         command->job.key, .needs_key = true, command->key_before};
    Status status = download_run(&download);
    if (status == OK && download.report.damaged_blocks)
        buf_append_lit(&download.damages, "its log has corrupt or missing blocks\n");
    note(drill, &drill->errors, LIT(""), buf_slice(&download.damages));
    note(drill, &drill->warnings, LIT(""), buf_slice(&download.warnings));
    if (status == OK)
        status = read_store(drill, dir);
    if (status == OK)
        drill->servers++;
    else
        note(drill, &drill->errors, LIT("not restored"),
             slice_of_text(download.report.why  ? download.report.why
                           : status == ERR_FULL ? "give --work-dir a folder with more room"
                                                : status_text(status)));
    (void)!fetch_remove_folder(dir); /* else the removal of work_dir fails */
    buf_done(&download.warnings);
    buf_done(&download.damages);
}

/* The newest that goes on from the chosen one. That of a member that waits for its cluster has
 * nothing new. */
static const BackupName *last_backup(const Drill *drill, const Repository *repository) {
    const BackupName *last = drill->choice.after ? drill->choice.after : drill->choice.before;
    for (const BackupName *next = last + 1; next < repository->backups.at + repository->backups.len;
         next++)
        if (next->owner == last->owner && next->state != BACKUP_RESTORING)
            last = next;
    return last;
}

/* The schedule of -c stands in for one that the target does not show. */
static void check_age(Drill *drill, Repository *repository) {
    const OpenTarget *source = &drill->source;
    const int64_t every_ns = source->command->job.every_ns;
    const BackupName *last = last_backup(drill, repository);
    const Liveness liveness = liveness_of(repository, last, drill->began_ns);
    bool is_removed = false;

    if (liveness == LIVENESS_ALIVE ||
        (liveness == LIVENESS_UNKNOWN &&
         !(every_ns && liveness_is_overdue(last->time_ns, every_ns, drill->began_ns))))
        return;
    if (!source->is_one_server &&
        membership_is_removed(source->all.at, source->all.len, repository, &is_removed) != OK)
        note(drill, &drill->errors, LIT(""), slice_of_text(target_error(source->target)));
    Buf *out = is_removed ? &drill->warnings : &drill->errors;
    drill->overdue_servers += !is_removed;
    buf_printf(out, "backup of %s: the last one is of ", drill->server);
    time_write(out, last->time_ns / NS_PER_S * NS_PER_S);
    buf_append(out, is_removed ? LIT(", and the server was removed. Delete its folder when you no "
                                     "longer need it\n")
                               : LIT(", older than two intervals. `holdwater backup --cluster` "
                                     "makes one, or says why it cannot\n"));
}

/* False: out_error says why there is no result. */
static bool drill_servers(Drill *drill, const char *work_dir, Buf *out_error) {
    OpenTarget *source = &drill->source;
    const RestoreWish wish = {.history = source->command->history, .now_ns = drill->began_ns};
    for (size_t i = 0; i < source->chosen_count && !is_stopped(drill); i++) {
        drill->server = source->chosen[i].folder;
        const Status status =
            restore_choose(&source->all, &source->chosen[i], wish, out_error, &drill->choice);
        if (status == ERR_EXISTS)
            return false;
        if (status == OK) {
            restore_and_read(drill, &source->chosen[i], work_dir);
            check_age(drill, &source->chosen[i]);
        } else {
            buf_printf(&drill->errors, "%s\n", buf_text(out_error));
        }
        buf_clear(out_error);
    }
    if (is_stopped(drill) || drill->servers == 0)
        buf_append(out_error, is_stopped(drill) ? LIT("the drill was stopped")
                                                : slice_trim(buf_slice(&drill->errors)));
    return out_error->len == 0;
}

/* ---- the report ---- */

static uint64_t age_s(const Drill *drill) {
    const int64_t age_ns = drill->began_ns - drill->choice.time_ns;
    return age_ns > 0 ? (uint64_t)age_ns / NS_PER_S : 0;
}

static int by_label(const void *a, const void *b) {
    return slice_compare((*(DrilledStream *const *)a)->label, (*(DrilledStream *const *)b)->label);
}

static void judge(Drill *drill) {
    const int64_t every_ns = drill->source.command->job.every_ns;
    sort_vec(&drill->streams, by_label);
    for (size_t i = 0; i < drill->streams.len; i++)
        if (drill->streams.at[i]->copies == 0)
            buf_printf(&drill->errors, "%.*s: no backup has a complete replica\n",
                       SLICE_ARG(drill->streams.at[i]->label));
    if (drill->streams.len == 0)
        buf_append_lit(&drill->errors, "the backups have no stream\n");
    report_lines(&drill->errors, false, NULL, "no complete backup of server",
                 &drill->source.missing);
    if (every_ns && !drill->overdue_servers &&
        liveness_is_overdue(drill->choice.time_ns, every_ns, drill->began_ns))
        buf_append_lit(&drill->errors, "the point is older than two intervals of the schedule\n");
}

static void write_json(const Drill *drill, double took_s, Buf *out) {
    buf_append_lit(out, "{\"done\":true");
    json_add_bool(out, "ok", drill->errors.len == 0);
    json_add_time(out, "time", drill->choice.time_ns);
    json_add_u64(out, "age_seconds", age_s(drill));
    report_history_key(out, "history", drill->choice.history.key);
    json_add_u64(out, "servers", drill->servers);
    buf_printf(out, ",\"seconds\":%.3f,\"streams\":[", took_s);
    for (size_t i = 0; i < drill->streams.len; i++) {
        const DrilledStream *stream = drill->streams.at[i];
        buf_append(out, i ? LIT(",{") : LIT("{"));
        json_add_text(out, "account", stream->account);
        json_add_text(out, "name", stream->name);
        json_add_u64(out, "copies", stream->copies);
        json_add_u64(out, "messages", stream->counts.messages);
        json_add_u64(out, "bytes", stream->counts.bytes);
        json_add_u64(out, "objects", stream->counts.objects);
        json_add_u64(out, "consumers", stream->counts.consumers);
        buf_append_char(out, '}');
    }
    buf_append_char(out, ']');
}

static void write_text(const Drill *drill, double took_s, Buf *out) {
    buf_printf(out, "%-32s %6s %12s %15s %10s %9s\n", "STREAM", "COPIES", "MESSAGES", "BYTES",
               "OBJECTS", "CONSUMERS");
    for (size_t i = 0; i < drill->streams.len; i++) {
        const DrilledStream *stream = drill->streams.at[i];
        const Counts *counts = &stream->counts;
        buf_printf(out,
                   "%-32.*s %6" PRIu64 " %12" PRIu64 " %15" PRIu64 " %10" PRIu64 " %9" PRIu64 "\n",
                   SLICE_ARG(stream->label), stream->copies, counts->messages, counts->bytes,
                   counts->objects, counts->consumers);
    }
    if (drill->choice.has_other_histories) {
        buf_append_lit(out, "history ");
        known_history_write(out, &drill->choice.history);
        buf_append_char(out, '\n');
    }
    buf_append_lit(out, "point in time: ");
    time_write(out, drill->choice.time_ns / NS_PER_S * NS_PER_S);
    buf_append_lit(out, ", ");
    duration_write(out, (int64_t)age_s(drill) * NS_PER_S);
    buf_printf(out, " old\nservers restored and read: %" PRIu64 ", in %.1f s\n", drill->servers,
               took_s);
}

static int run(Drill *drill, const char *parent, Buf *out) {
    const bool is_json = drill->source.command->is_json;
    CLEANUP(path_free) char *work_dir = work_dir_make(parent, out);
    if (!work_dir)
        return STORE_NOT_DONE;
    const bool has_result = drill_servers(drill, work_dir, out);
    if (fetch_remove_folder(work_dir) != OK)
        buf_printf(&drill->errors, "cannot remove %s\n", work_dir);
    if (!has_result)
        return STORE_NOT_DONE;
    judge(drill);
    (is_json ? write_json
             : write_text)(drill, (double)(clock_mono_ns() - drill->began_mono_ns) / NS_PER_S, out);
    report_lines(out, is_json, "warnings", "warning", &drill->warnings);
    report_lines(out, is_json, "errors", "error", &drill->errors);
    buf_append(out, is_json             ? LIT("}\n")
                    : drill->errors.len ? LIT("the drill has FAILED\n")
                                        : LIT("the drill has passed\n"));
    return drill->errors.len ? STORE_DAMAGED : STORE_WHOLE;
}

int repository_command_drill(const RepositoryCommand *given, const char *work_dir, Buf *out) {
    RepositoryCommand command = *given;
    Drill drill = {.began_ns = clock_wall_ns(), .began_mono_ns = clock_mono_ns()};
    command.job.is_stopped = work_dir_catch_signals();
    (void)process_raise_file_limit();
    log_set_level(LOG_FATAL); /* restored replicas call themselves damaged */
    const int code = open_target_init(&command, out, &drill.source) == OK &&
                             open_target_choose_cluster(&drill.source, out) == OK &&
                             open_target_find_missing(&drill.source, out) == OK
                         ? run(&drill, work_dir, out)
                         : STORE_NOT_DONE;
    map_done(&drill.by_label);
    vec_done(&drill.streams);
    buf_done(&drill.errors);
    buf_done(&drill.warnings);
    open_target_done(&drill.source);
    return code;
}
