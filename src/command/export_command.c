#include "command/export_command.h"

#include <stdio.h>
#include <stdlib.h>

#include "backup/manifest.h"
#include "base/log.h"
#include "check/check_command.h"
#include "command/operator_config.h"
#include "command/removal/removal_list.h"
#include "command/removal/removal_search.h"
#include "command/repository_command.h"
#include "command/store_key.h"
#include "command/stream_search.h"
#include "command/work_dir.h"
#include "config/command_line.h"
#include "config/options.h"
#include "io/process.h"
#include "proto/json_members.h"
#include "proto/timefmt.h"
#include "store/format/path.h"

typedef struct Export {
    StreamSearch search;
    Slice config_file, at, since, history, key_file, work_dir; /* whole arguments */
    bool wants_removals;                                       /* instead of the stream */
    RemovalWish wish;
    bool is_absent; /* from all backups, which are intact */
    Options *options;
    char *key;
    Buf found_config; /* by the operator's folder */
    Buf error;
} Export;

static void read_flags(Export *export, const Arguments *arguments) {
    StreamSearch *search = &export->search;

    search->name = flag_slice(arguments, "stream");
    search->account = flag_slice(arguments, "account");
    search->server = flag_slice(arguments, "from");
    export->wants_removals = flag_is_given(arguments, "removals");
    export->wish =
        (RemovalWish){flag_slice(arguments, "filter"), flag_is_given(arguments, "if-deleted")};
    export->config_file = flag_slice(arguments, "config");
    export->at = flag_slice(arguments, "at");
    export->since = flag_slice(arguments, "since");
    export->history = flag_slice(arguments, "history");
    export->key_file = flag_slice(arguments, "key-file");
    export->work_dir = flag_slice(arguments, "work-dir");
    search->target.endpoint = flag_slice(arguments, "endpoint");
    search->target.region = flag_slice(arguments, "s3-region");
    search->target.ca_file = flag_slice(arguments, "ca-file");
    search->target.credentials_file = flag_slice(arguments, "credentials-file");
    if (arguments->words.len)
        search->target.to = slice_of_text(arguments->words.at[0]);
}

static bool fail(Export *export, const char *why) {
    buf_append(&export->error, slice_of_text(why));
    return false;
}

static void default_to(Slice *setting, Slice value) {
    if (!setting->len)
        *setting = value;
}

static bool read_config(Export *export) {
    const CommandLine line = {.config_file = export->config_file};
    TargetSettings *target = &export->search.target;
    Buf warnings = {0};
    const Status status = options_load(&line, NULL, &export->error, &warnings, &export->options);

    buf_done(&warnings);
    if (status != OK)
        return false;
    const BackupBlock *block = &export->options->backup;
    target->to = block->to.len ? block->to : export->options->jetstream.backup_dir;
    default_to(&target->endpoint, block->endpoint);
    default_to(&target->region, block->region);
    default_to(&target->ca_file, block->ca_file);
    if (!target->credentials_file.len) {
        target->credentials_file = block->credentials_file;
        target->access_key = block->access_key;
        target->secret_key = block->secret_key;
    }
    default_to(&export->search.point.key, export->options->jetstream.key);
    export->search.key_before = export->options->jetstream.key_before;
    target->is_of_block = true;
    return target->to.len || fail(export, "the configuration has no backup block");
}

static bool find_config(Export *export, const Arguments *arguments) {
    if (export->search.target.to.len || export->config_file.len)
        return true;
    const Status status = operator_config_find(arguments, &export->found_config, &export->error);
    export->config_file = buf_slice(&export->found_config);
    return status == ERR_NOT_FOUND ? fail(export, OPERATOR_CONFIG_NO_TARGET) : status == OK;
}

static bool prepare(Export *export) {
    RestorePoint *point = &export->search.point;

    *point = (RestorePoint){.has_time = export->at.ptr != NULL, .needs_key = true};
    if (!export->search.name.len && (export->search.name.ptr || !export->wants_removals))
        return fail(export, "holdwater restore --stream needs a stream");
    if (point->has_time && time_parse(export->at, &point->time_ns) != OK)
        return fail(export, "--at takes a time such as 2026-12-01T09:00:00Z");
    if (export->since.ptr && time_parse(export->since, &export->wish.since_ns) != OK)
        return fail(export, "--since takes a time such as 2026-12-01T09:00:00Z");
    if (export->history.ptr && !history_key_parse(export->history, &export->search.history))
        return fail(export, HISTORY_KEY_EXPECTED);
    if (store_key_read(export->key_file.ptr, &export->key) != OK)
        return fail(export, "the key file holds no key");
    if (export->key)
        point->key = slice_of_text(export->key);
    return !export->config_file.len || read_config(export);
}

static bool put(void *cookie, Slice bytes) {
    const StreamSearch *search = cookie;
    return !atomic_count_get(search->is_stopped) &&
           fwrite(bytes.ptr, 1, bytes.len, stdout) == bytes.len && fflush(stdout) == 0;
}

static bool write_stream(StreamSearch *search) {
    Buf head = {0};

    buf_append_char(&head, '{');
    json_add_text(&head, "account", search->account);
    json_add_text(&head, "server", slice_of_text(search->best.server));
    json_add_time(&head, "time", search->best.time_ns);
    if (stream_search_misses_time(search, &search->best))
        json_add_time(&head, "requested_time", search->point.time_ns);
    json_add_true_if(&head, "incomplete", !stream_copy_is_whole(&search->best));
    json_add_true_if(&head, "left_out", search->best.is_left_out);
    stream_search_write_lines(&head, "problems", buf_slice(&search->problems));
    json_add_u64(&head, "consumers", search->best.facts.consumers);
    stream_contents_write(&head, &search->best.facts.contents);
    stream_search_write_lines(&head, "warnings", buf_slice(&search->best.warnings));
    buf_printf(&head, ",\"config\":%.*s}\n", SLICE_ARG(buf_slice(&search->best.facts.config)));
    const bool is_written =
        put(search, buf_slice(&head)) && stored_stream_read(search->best.stream, put, search);
    buf_done(&head);
    return is_written;
}

static bool explain_absence(Export *export) {
    StreamSearch *search = &export->search;

    export->is_absent = search->absences.len && !search->problems.len;
    if (search->absences.len)
        buf_printf(&export->error, "no backup has a complete replica of %.*s > %.*s\n%s",
                   SLICE_ARG(search->account), SLICE_ARG(search->name),
                   buf_text(&search->absences));
    else if (!search->problems.len)
        buf_printf(&export->error, "the target has no backup%s",
                   search->server.len ? " of that server" : "");
    return fail(export, buf_text(&search->problems));
}

static bool write_removals(Export *export) {
    Buf line = {0};

    if (export->search.name.len)
        removal_search_run(&export->search, export->wish, &line);
    else
        removal_list_run(&export->search, &line);
    buf_append_char(&line, '\n');
    const bool is_written = put(&export->search, buf_slice(&line));
    buf_done(&line);
    return is_written;
}

static bool run(Export *export) {
    CLEANUP(path_free) char *dir = work_dir_make(export->work_dir.ptr, &export->error);
    StreamSearch *search = &export->search;

    if (!dir)
        return false;
    search->work_dir = dir;
    if (!export->wants_removals)
        stream_search_run(search);
    const bool is_written = export->wants_removals ? write_removals(export)
                            : search->best.stream  ? write_stream(search)
                                                   : explain_absence(export);
    stream_search_done(search);
    (void)remove(dir);
    return is_written;
}

int export_command_run(const Arguments *arguments) {
    Export export = {.search.is_stopped = work_dir_catch_signals()};
    Buf head = {0};

    (void)process_raise_file_limit();
    log_set_level(LOG_FATAL); /* restored replicas call themselves damaged */
    read_flags(&export, arguments);
    const bool is_written = find_config(&export, arguments) && prepare(&export) && run(&export);
    if (export.error.len) {
        buf_append_char(&head, '{');
        json_add_text(&head, "error", slice_trim(buf_slice(&export.error)));
        json_add_true_if(&head, "absent", export.is_absent);
        buf_append_lit(&head, "}\n");
        (void)put(&export.search, buf_slice(&head));
    }
    options_free(export.options);
    mem_free(export.key);
    buf_done(&export.found_config);
    buf_done(&export.error);
    buf_done(&head);
    return is_written ? STORE_WHOLE : STORE_NOT_DONE;
}
