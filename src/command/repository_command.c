#include "command/repository_command.h"

#include <errno.h>
#include <inttypes.h>

#include "backup/download.h"
#include "backup/membership.h"
#include "check/check_command.h"
#include "command/repository_private.h"
#include "command/restore_plan.h"
#include "io/clock.h"
#include "io/disk.h"
#include "io/path_check.h"
#include "io/process.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "proto/timefmt.h"
#include "proto/url.h"
#include "store/format/path.h"
#include "store/format/server_file.h"
#include "store/tool/store_path.h"

#define KEEP_THE_NAME                                                                              \
    "A member of a cluster must keep its server_name on a new host: `holdwater init "              \
    "--server-names` sets it"

Slice open_target_server(const OpenTarget *source, const Repository *repository) {
    return url_unescape(slice_of_text(repository->folder), false, source->arena);
}

static void write_servers(const OpenTarget *source, Buf *out) {
    for (size_t i = 0; i < source->all.len; i++) {
        buf_append(out, i ? LIT(", ") : LIT(""));
        json_go_quote(out, open_target_server(source, &source->all.at[i]));
    }
}

Status repository_command_resolve(BackupJob *job, Arena *arena, Buf *out_error) {
    Target *target;
    bool is_server;
    Status status = target_open(&job->target, NULL, out_error, &target);
    if (status != OK)
        return status;
    const Slice name = arena_copy(arena, slice_of_text(target_name(target)));
    const char *last = strrchr(name.ptr, '/') + 1;
    status = repository_is_at(target, "", &is_server);
    if (status != OK) {
        buf_append(out_error, slice_of_text(target_error(target)));
    } else if (is_server) {
        job->target.to = slice_first(name, (size_t)(last - name.ptr));
        job->server = url_unescape(slice_of_text(last), false, arena);
    }
    target_close(target);
    return status;
}

static Status choose_server(OpenTarget *source, Slice server, Buf *out_error) {
    source->is_one_server = server.len > 0;
    source->chosen = source->all.at;
    source->chosen_count = server.len ? 0 : source->all.len;
    for (size_t i = 0; i < source->all.len; i++)
        if (slice_equal(server, open_target_server(source, &source->all.at[i]))) {
            source->chosen = &source->all.at[i];
            source->chosen_count = 1;
        }
    if (source->chosen_count)
        return OK;
    buf_printf(out_error, "%s has no backup", target_name(source->target));
    if (!source->all.len && source->command->is_of_operator &&
        !target_is_s3(source->command->job.target.to))
        buf_append_lit(out_error, ". If each host has that folder, run this on a host, with -c "
                                  "/etc/holdwater/holdwater.conf");
    if (source->all.len) {
        buf_printf(out_error, " of server \"%.*s\", only of ", SLICE_ARG(server));
        write_servers(source, out_error);
        buf_append_lit(out_error, ". If it has one of these names, add --from NAME. " KEEP_THE_NAME
                                  ". A member "
                                  "without a backup can start with an empty store");
    }
    return ERR_NOT_FOUND;
}

Status open_target_init(const RepositoryCommand *command, Buf *out_error, OpenTarget *source) {
    BackupJob job = command->job;
    *source = (OpenTarget){command, arena_new_small()};
    Status status =
        job.server.len ? OK : repository_command_resolve(&job, source->arena, out_error);
    if (status == OK)
        status = target_open(&job.target, job.is_stopped, out_error, &source->target);
    if (status != OK)
        return status;
    status = repositories_list(source->target, &source->all);
    if (status != OK)
        buf_append(out_error, slice_of_text(target_error(source->target)));
    return status == OK ? choose_server(source, job.server, out_error) : status;
}

Status open_target_find_missing(OpenTarget *source, Buf *out_error) {
    Buf folders = {0};
    Status status = OK;
    if (!source->is_one_server)
        status = membership_find_missing(source->chosen, source->chosen_count,
                                         source->command->own_server, &folders);
    else if (source->chosen->backups.len == 0)
        buf_append(&folders, slice_of_text(source->chosen->folder));
    for (Slice rest = buf_slice(&folders), name; rest.len && slice_cut(&rest, ' ', &name);) {
        buf_append(&source->missing, url_unescape(name, false, source->arena));
        buf_append_char(&source->missing, '\n');
    }
    if (status != OK)
        buf_append(out_error, slice_of_text(target_error(source->target)));
    buf_done(&folders);
    return status;
}

bool open_target_has_alive(const OpenTarget *source, uint64_t history) {
    const int64_t now_ns = clock_wall_ns();
    bool is_found = false, has_ended = false;
    for (size_t i = 0; i < source->all.len; i++) {
        Histories related = histories_find(&source->all, &source->all.at[i]);
        const KnownHistory *known = histories_get(&related, history);
        is_found |= known != NULL;
        has_ended |=
            known && history_liveness(&source->all, &related, known, now_ns) == LIVENESS_OVERDUE;
        vec_done(&related);
    }
    return is_found && !has_ended;
}

int open_target_fail(const OpenTarget *source, Buf *out) {
    buf_clear(out);
    buf_append(out, slice_of_text(target_error(source->target)));
    return STORE_NOT_DONE;
}

void open_target_done(OpenTarget *source) {
    buf_done(&source->missing);
    repositories_done(&source->all);
    target_close(source->target);
    arena_free(source->arena);
}

typedef struct Search {
    const char *path;
    bool is_found;
} Search;

static void look_for_repository(void *cookie, const char *name, bool is_dir) {
    Search *search = cookie;
    CLEANUP(path_free) char *folder = path_join(search->path, name);
    CLEANUP(path_free) char *manifests = path_join(folder, "manifests");
    CLEANUP(path_free) char *index = path_join(folder, "INDEX");
    CLEANUP(path_free) char *chunks = path_join(folder, "chunks");
    search->is_found |=
        path_state(index) == PATH_PRESENT ||
        (path_state(manifests) == PATH_PRESENT && path_state(chunks) == PATH_PRESENT);
}

bool repository_command_is_for(const char *target) {
    if (target_is_s3(slice_of_text(target)))
        return true;
    CLEANUP(path_free) char *store = store_path_find(target);
    Search search = {target};
    look_for_repository(&search, ".", true);
    return !store_path_may_have(store) && disk_list(target, look_for_repository, &search) == OK &&
           search.is_found;
}

void report_history_key(Buf *out, const char *member, uint64_t key) {
    json_add_name(out, member);
    buf_printf(out, "\"%016" PRIx64 "\"", key);
}

void report_lines(Buf *out, bool is_json, const char *name, const char *label, const Buf *lines) {
    VEC(Slice) list = {0};
    for (Slice rest = buf_slice(lines), line; rest.len && slice_cut(&rest, '\n', &line);)
        vec_push(&list, line);
    if (is_json)
        json_add_list(out, name, list.at, list.len);
    for (size_t i = 0; i < list.len && !is_json; i++)
        buf_printf(out, "%s: %.*s\n", label, SLICE_ARG(list.at[i]));
    vec_done(&list);
}

/* ---- backup ---- */

static void write_result(Buf *out, const BackupResult *result) {
    buf_printf(out, "backed up to %.*s, as of ", SLICE_ARG(buf_slice(&result->target)));
    time_write(out, result->time_ns);
    buf_printf(out,
               "\n%" PRIu64 " bytes, %" PRIu64 " bytes written, %" PRIu64
               " expired backups removed\n",
               result->bytes, result->bytes_written, result->backups_removed);
    if (result->is_unchecked)
        buf_append_lit(out, "warning: it is unchecked whether the store has all its files: the key "
                            "is missing, or the store has just changed\n");
    if (result->removed_for_room) {
        buf_append_lit(out, "warning: ");
        backup_write_reach(out, result->oldest_ns);
        buf_append_char(out, '\n');
    }
    if (result->is_on_same_file_system)
        buf_append_lit(out, "warning: " BACKUP_ON_SAME_FILE_SYSTEM "\n");
    report_lines(out, false, NULL, "error", &result->error);
}

int repository_command_back_up(const RepositoryCommand *command, Buf *out) {
    Arena *arena = arena_new_small();
    BackupJob job = command->job;
    BackupResult result = {.code = STORE_NOT_DONE};
    (void)process_raise_file_limit(); /* all index files are open at once */
    if (job.server.len || repository_command_resolve(&job, arena, out) == OK) {
        job.server = job.server.len ? job.server : server_file_read(job.dir, arena).server;
        backup_job_run(&job, &result);
    }
    if (result.code == STORE_NOT_DONE) {
        buf_append(out, buf_slice(&result.error));
    } else if (command->is_json) {
        backup_result_write_json(out, &result);
        buf_append_char(out, '\n');
    } else {
        write_result(out, &result);
    }
    backup_result_done(&result);
    arena_free(arena);
    return result.code;
}

/* ---- restore --plan ---- */

static void write_option(Buf *out, const char *name, Slice value) {
    if (value.len == 0)
        return;
    buf_printf(out, " %s", name);
    restore_plan_write_word(out, value);
}

static void write_command(Buf *out, const OpenTarget *source, Slice server,
                          const RestoreChoice *choice) {
    const TargetSettings *settings = &source->command->job.target;
    buf_append_lit(out, "holdwater restore");
    if (source->command->config_file) {
        const bool is_own = slice_equal(server, source->command->own_server);
        write_option(out, "-c",
                     slice_of_text(is_own ? source->command->config_file : "ITS_CONFIG_FILE"));
    } else {
        restore_plan_write_word(out, slice_of_text(target_name(source->target)));
        write_option(out, "STORE_DIR --from", server);
        write_option(out, "--endpoint", settings->endpoint);
        write_option(out, "--s3-region", settings->region);
        write_option(out, "--ca-file", settings->ca_file);
        write_option(out, "--credentials-file", settings->credentials_file);
    }
    if (choice->has_other_histories)
        buf_printf(out, " --history %016" PRIx64, choice->history.key);
    buf_append_lit(out, " --at ");
    time_write(out, choice->time_ns);
}

/* False: the server does not reach the point, or its store was damaged. */
static bool write_step(Buf *out, const OpenTarget *source, Slice server,
                       const RestoreChoice *choice) {
    const BackupName *name = choice->after ? choice->after : choice->before;
    Buf command = {0};
    write_command(&command, source, server, choice);
    if (source->command->is_json) {
        buf_append(out, out->len ? LIT(",{") : LIT("{"));
        json_add_text(out, "server", server);
        json_add_time(out, "to", name->time_ns);
        json_add_text(out, "state", slice_of_text(backup_state_name(name->state)));
        json_add_bool(out, "behind", !choice->after);
        json_add_text(out, "command", buf_slice(&command));
        buf_append_char(out, '}');
    } else {
        buf_append_lit(out, "  # on server ");
        json_go_quote(out, server);
        buf_append_lit(out, ", from its backup of ");
        time_write(out, name->time_ns);
        buf_printf(out, " (%s%s)\n  %s\n", backup_state_name(name->state),
                   choice->after ? "" : ", but behind the others; skip it if it was removed",
                   buf_text(&command));
    }
    buf_done(&command);
    return choice->after && name->state != BACKUP_DAMAGED;
}

Status open_target_choose_cluster(OpenTarget *source, Buf *out_error) {
    const Repository *first = NULL, *own = NULL;
    for (size_t i = source->chosen_count; i-- > 0;) {
        if (source->chosen[i].backups.len == 0)
            continue;
        first = &source->chosen[i];
        if (slice_equal(open_target_server(source, first), source->command->own_server))
            own = first;
    }
    const uint64_t origin = first ? restore_origin(own ? own : first) : 0;
    size_t count = 0;
    for (size_t i = 0; first && i < source->chosen_count; i++) {
        const Repository one = source->chosen[i];
        if (one.backups.len == 0 || restore_origin(&source->chosen[i]) == origin) {
            source->chosen[i] = source->chosen[count];
            source->chosen[count++] = one;
        } else if (!own) {
            buf_printf(out_error,
                       "servers \"%s\" and \"%s\" are not of the same cluster: choose one with -c "
                       "and the configuration of a member that has a backup, or with --from",
                       first->folder, one.folder);
            return ERR_EXISTS;
        }
    }
    source->chosen_count = first ? count : source->chosen_count;
    return OK;
}

static int plan(OpenTarget *source, Buf *steps, Buf *out) {
    const Buf *missing = &source->missing;
    if (open_target_choose_cluster(source, out) != OK ||
        open_target_find_missing(source, out) != OK)
        return STORE_NOT_DONE;
    int64_t time_ns = 0;
    bool is_whole = true;
    for (size_t i = 0; i < source->chosen_count; i++) {
        RestoreChoice choice;
        const RestoreWish wish = {.history = source->command->history};
        const Status status = restore_choose(&source->all, &source->chosen[i], wish, out, &choice);
        if (status == ERR_NOT_FOUND && (steps->len || i + 1 < source->chosen_count)) {
            buf_clear(out);
            if (source->chosen[i].backups.len) /* all are of other histories */
                buf_printf(&source->missing, "%.*s\n",
                           SLICE_ARG(open_target_server(source, &source->chosen[i])));
            continue;
        }
        if (status != OK)
            return STORE_NOT_DONE;
        is_whole &=
            write_step(steps, source, open_target_server(source, &source->chosen[i]), &choice);
        time_ns = choice.time_ns > time_ns ? choice.time_ns : time_ns;
    }
    if (source->command->is_json) {
        buf_append_lit(out, "{\"done\":true");
        json_add_time(out, "time", time_ns);
        buf_printf(out, ",\"targets\":[%s]", buf_text(steps));
    } else {
        buf_append_lit(out, "latest common point: ");
        time_write(out, time_ns);
        buf_printf(out, "\n" RESTORE_PLAN_STEPS "\n%s", buf_text(steps));
    }
    report_lines(out, source->command->is_json, "missing_servers", "no backup, start it empty",
                 missing);
    buf_append(out, source->command->is_json ? LIT("}\n") : LIT(""));
    return is_whole && missing->len == 0 ? STORE_WHOLE : STORE_DAMAGED;
}

int repository_command_plan(const RepositoryCommand *command, Buf *out) {
    OpenTarget source;
    Buf steps = {0};
    const int code =
        open_target_init(command, out, &source) == OK ? plan(&source, &steps, out) : STORE_NOT_DONE;
    buf_done(&steps);
    open_target_done(&source);
    return code;
}

/* ---- restore ---- */

/* Without --at, a member whose backup is older catches up to the cluster's point. */
static void write_point(Buf *out, const OpenTarget *source, const Download *download) {
    const RestoreChoice *choice = &download->choice;
    const int64_t time_ns = choice->is_time_given ? download->reached_ns : choice->time_ns;
    const Slice server = open_target_server(source, source->chosen);
    if (source->command->is_json) {
        buf_append_lit(out, ",\"server\":");
        json_write_string(out, server);
        json_add_time(out, "time", time_ns);
        if (time_ns != choice->time_ns)
            json_add_time(out, "requested_time", choice->time_ns);
        report_history_key(out, "history", choice->history.key);
        return;
    }
    if (choice->has_other_histories) {
        buf_append_lit(out, "history ");
        known_history_write(out, &choice->history);
        buf_append_lit(out, "; `holdwater backup --list` shows the others\n");
    }
    buf_printf(out, "server \"%.*s\", point in time: ", SLICE_ARG(server));
    time_write(out, time_ns);
    if (time_ns != choice->time_ns)
        buf_append_lit(out, " (not the time of --at)");
    else if (choice->is_shared)
        buf_append_lit(out, " (the same on all servers of the cluster)");
    buf_append_char(out, '\n');
}

static void write_failure(Buf *out, Status status, const Download *download) {
    if (download->report.why)
        buf_append(out, slice_of_text(download->report.why));
    else
        buf_printf(out, "cannot write to %s: %s", download->dir,
                   status == ERR_IO || status == ERR_FULL ? strerror(errno) : status_text(status));
    if (download_can_resume(download->dir) && download->fetch.has_target_failed)
        buf_append_lit(out, ". Run the command again to continue");
    if (status == ERR_RANGE && !download->choice.before) {
        buf_append_lit(out, "; the oldest backup is of ");
        time_write(out, download->choice.after->time_ns);
    }
    buf_append_char(out, '\n');
}

static int restore(const OpenTarget *source, RestoreWish wish, Download *download, Buf *out) {
    if (source->chosen_count > 1) {
        buf_append_lit(out, "choose a server with --from: ");
        write_servers(source, out);
        return STORE_NOT_DONE;
    }
    download->repository = source->chosen;
    if (restore_choose(&source->all, source->chosen, wish, out, &download->choice) != OK)
        return STORE_NOT_DONE;
    if (download->choice.is_shared && source->command->is_own_store &&
        !slice_equal(source->command->own_server, open_target_server(source, source->chosen))) {
        buf_append_lit(out,
                       "the configuration has another server_name than the backup. " KEEP_THE_NAME
                       ". Or add --standalone");
        return STORE_NOT_DONE;
    }
    const Status status = download_run(download);
    if (download->is_in_gap) {
        buf_append_lit(&download->damages,
                       "no backup has the log of that time, so this server is restored to ");
        time_write(&download->damages, download->reached_ns);
        buf_append_char(&download->damages, '\n');
    }
    const bool is_json = source->command->is_json && status == OK;
    if (status == OK)
        write_point(out, source, download);
    else
        write_failure(out, status, download);
    report_lines(out, is_json, "errors", "error", &download->damages);
    report_lines(out, is_json, "warnings", "warning", &download->warnings);
    out->len -= status != OK; /* a reason has no line end */
    return status != OK ? STORE_NOT_DONE : download->damages.len ? STORE_DAMAGED : STORE_WHOLE;
}

int repository_command_restore(const RepositoryCommand *command, const char *dir,
                               const RestorePoint *point, RestoreReport *out_report, Buf *out) {
    const RestoreWish wish = {point->has_time, point->time_ns, point->needs_key, command->history};
    Download download = {.dir = dir,
                         .key = point->key,
                         .needs_key = point->needs_key,
                         .key_before = command->key_before};
    OpenTarget source;
    if (point->last_block) {
        buf_append_lit(out, "--seq is for plain backups: use --at");
        return STORE_NOT_DONE;
    }
    if (!download_can_resume(dir) && backup_check_empty(dir, &download.report) != OK) {
        buf_printf(out, "%s: %s. Stop the server, and move what is there away", dir,
                   download.report.why ? download.report.why : strerror(errno));
        return STORE_NOT_DONE;
    }
    const int code = open_target_init(command, out, &source) == OK
                         ? restore(&source, wish, &download, out)
                         : STORE_NOT_DONE;
    *out_report = download.report;
    out_report->why = NULL;
    buf_done(&download.warnings);
    buf_done(&download.damages);
    open_target_done(&source);
    return code;
}
