#include "command/store_command.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "backup/manifest.h"
#include "backup/plain_backup.h"
#include "base/assert.h"
#include "base/log.h"
#include "base/mem.h"
#include "catalog/store_summary.h"
#include "check/check_command.h"
#include "check/offline_options.h"
#include "check/store_report.h"
#include "command/operator_config.h"
#include "command/repository_command.h"
#include "command/restore_notes.h"
#include "command/restore_plan.h"
#include "command/store_key.h"
#include "config/command_line.h"
#include "config/store_dir.h"
#include "io/disk.h"
#include "io/file_owner.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "proto/timefmt.h"
#include "proto/timefmt_period.h"
#include "store/format/archive_dir.h"
#include "store/format/path.h"
#include "store/format/restore_mark.h"
#include "store/tool/backup.h"
#include "store/tool/store_access.h"
#include "store/tool/store_path.h"
#include "store/tool/store_scan.h"
#include "takeover/takeover_dir.h"

enum { WORDS_MAX = 257 }; /* the command, and a target for each server */

typedef struct Words {
    const char *words[WORDS_MAX]; /* without options */
    int count;
    bool is_json, is_repair, is_plan, is_standalone, is_list, is_verify, is_drill, accepts_loss;
    bool if_empty, is_forced;
    bool is_of_operator; /* as in RepositoryCommand */
    bool is_own_store;   /* DIR is that of a configuration with a server_name */
    const char *at, *seq, *key_file, *history, *removed_history, *work_dir;
    const char *config_file, *server, *keep, *endpoint, *region, *ca_file, *credentials_file;
    const RepositoryCommand *repository; /* NULL: the target is a plain backup */
    Slice key, key_before;
    const Arguments *arguments;
} Words;

static int wrong_count(const Words *words) {
    return arguments_refuse(words->arguments, "wrong number of arguments");
}

/* why: NULL, or what failed. */
static int not_done(const Words *words, Status status, const char *why) {
    Buf out = {0}, text = {0};
    store_report_write_failure(&text, words->is_json, status, why);
    if (words->is_json) {
        buf_append_lit(&out, "{\"done\":false,\"error\":");
        json_write_string(&out, buf_slice(&text));
        buf_append_lit(&out, "}\n");
    } else {
        buf_printf(&out, "holdwater: %s: %s\n", words->words[0], buf_text(&text));
    }
    store_report_print(words->is_json ? stdout : stderr, words->is_json, &out);
    buf_done(&text);
    return STORE_NOT_DONE;
}

/* Takes text: the report, or with STORE_NOT_DONE the reason. */
static int conclude(const Words *words, int code, Buf *text) {
    if (code == STORE_NOT_DONE)
        (void)not_done(words, ERR_RANGE, buf_text(text));
    else
        store_report_print(stdout, words->is_json, text);
    buf_done(text);
    return code;
}

/* These two report a refusal. */
static bool is_local(const Words *words, const char *path) {
    Buf why = {0};
    const bool is_good = path_check_local(slice_of_text(path), &why) == OK;
    if (!is_good)
        (void)not_done(words, ERR_SYNTAX, buf_text(&why));
    buf_done(&why);
    return is_good;
}

static bool can_use(const Words *words, const char *dir, PathUse use) {
    Buf why = {0};
    const bool is_good = store_access_check(dir, use, &why) == OK;
    if (!is_good)
        (void)not_done(words, ERR_DENIED, buf_text(&why));
    buf_done(&why);
    return is_good;
}

static bool can_read_backup(const Words *words, const char *target) {
    CLEANUP(path_free) char *dir = store_path_find(target);
    return can_use(words, dir, PATH_READ);
}

/* --- backup, restore --- */

static void write_standalone(const Words *words, const Takeover *takeover, Buf *out) {
    const TakeoverCounts counts = takeover_count(takeover);
    Buf problems = {0};
    Slice line;
    buf_printf(out,
               words->is_json
                   ? ",\"streams\":%llu,\"consumers\":%llu,\"messages\":%llu,\"problems\":["
                   : "a single server's store with %llu streams, %llu consumers, %llu messages\n",
               (unsigned long long)counts.streams, (unsigned long long)counts.consumers,
               (unsigned long long)counts.messages);
    (void)takeover_write_problems(takeover, &problems);
    for (Slice rest = buf_slice(&problems); rest.len && slice_cut(&rest, '\n', &line);) {
        if (!words->is_json) {
            buf_printf(out, "not restored: %.*s\n", SLICE_ARG(line));
            continue;
        }
        json_write_string(out, line);
        buf_append(out, rest.len ? LIT(",") : LIT(""));
    }
    if (words->is_json)
        buf_append_char(out, ']');
    buf_done(&problems);
}

/* Leaves a single server's store as it is. Sets *is_damaged if something is left out. */
static Status make_standalone(const Words *words, const char *dir, bool *is_damaged, Buf *out) {
    StoreSummary summary;
    Status status = store_summary_read(dir, words->key, NULL, &summary);
    JetStreamOptions options =
        offline_options(summary.cipher, summary.cipher == CIPHER_NONE ? (Slice){0} : words->key);
    Takeover takeover = {.options = &options};
    options.journal.log.dir = dir;
    log_set_level(LOG_FATAL); /* a copy's replicas call themselves damaged */
    if (status == OK && summary.members) {
        status = takeover_dir_make_standalone(&takeover);
        *is_damaged |= !takeover_is_whole(&takeover);
        write_standalone(words, &takeover, out);
    }
    takeover_done(&takeover);
    store_summary_done(&summary);
    return status;
}

static void write_notes(const Words *words, const char *dir, Buf *out) {
    StoreSummary summary;
    if (store_summary_read(dir, words->key, NULL, &summary) == OK) {
        restore_notes_write(out, &summary, words->is_json);
        store_summary_write_reusing(out, &summary, words->is_json);
    }
    store_summary_done(&summary);
}

/* Ends the report in out with what the copy in dir lacks, and prints it. Returns the exit code. */
static int finish(const Words *words, const char *dir, bool is_damaged, Buf *out) {
    bool is_locked;
    Status status =
        store_report_write_losses(out, words->is_json, dir, words->key, &is_damaged, &is_locked);
    if (status != OK)
        return conclude(words, STORE_NOT_DONE, out);
    if (words->is_standalone && (status = make_standalone(words, dir, &is_damaged, out)) != OK) {
        buf_done(out);
        return not_done(words, status, "the streams cannot be copied into a single server's store");
    }
    write_notes(words, dir, out);
    if (words->is_json)
        buf_append(out, is_locked ? LIT(",\"locked\":true}\n") : LIT("}\n"));
    else if (is_locked)
        buf_append_lit(out, "encrypted: without the key it is not checked whether the store has "
                            "all that its checkpoint refers to\n");
    store_report_print(stdout, words->is_json, out);
    return is_damaged ? STORE_DAMAGED : STORE_WHOLE;
}

static int backup(const Words *words, const char *dir) {
    PlainBackup job = {.dir = dir,
                       .target = words->words[2],
                       .key = words->key,
                       .is_repair = words->is_repair,
                       .is_json = words->is_json};
    Buf out = {0};
    return conclude(words, plain_backup_run(&job, &out), &out);
}

static bool read_point(const Words *words, RestorePoint *out_point) {
    *out_point = (RestorePoint){0};
    if (words->at) {
        out_point->has_time = true;
        return time_parse(slice_of_text(words->at), &out_point->time_ns) == OK && !words->seq;
    }
    return !words->seq ||
           (slice_parse_u64(slice_of_text(words->seq), &out_point->last_block) == OK &&
            out_point->last_block > 0);
}

static int not_restored(const Words *words, Status status, const RestoreReport *report) {
    Buf why = {0};
    int64_t time_ns = report->first_time_ns ? report->first_time_ns : report->gap_time_ns;
    if (status != ERR_RANGE || (!time_ns && !report->loss[0]))
        return not_done(words, status, report->why);
    if (report->loss[0]) {
        buf_printf(&why, "the backup's %s, and the restore needs it", report->loss);
        status = ERR_CORRUPT;
    } else {
        buf_printf(&why, "%s: %s ", report->why,
                   report->first_time_ns ? "the first possible time is"
                                         : "it has a gap behind its entry of");
        time_write(&why, time_ns);
    }
    int code = not_done(words, status, buf_text(&why));
    buf_done(&why);
    return code;
}

static int check(const Words *words, const char *dir) {
    int code;
    if (!can_use(words, dir, PATH_READ))
        return STORE_NOT_DONE;
    Buf out = {0};
    Status status = check_command_write(dir, words->key, words->is_json, &out, &code);
    if (status == OK)
        return conclude(words, code, &out);
    if (status == ERR_AGAIN)
        return not_done(words, status, "the store changes too fast: check a backup of it");
    return not_done(words, status, status == ERR_DENIED ? "the key is not the store's" : NULL);
}

static int plan(const Words *words) {
    Buf out = {0};
    if (words->count < 2)
        return wrong_count(words);
    if (words->repository)
        return words->count == 2
                   ? conclude(words, repository_command_plan(words->repository, &out), &out)
                   : not_done(words, ERR_SYNTAX,
                              "give only the target that holds the folders of all servers");
    for (int i = 1; i < words->count; i++)
        if (!can_read_backup(words, words->words[i]))
            return STORE_NOT_DONE;
    const RestorePlanRequest request = {words->words + 1, (size_t)words->count - 1, words->key,
                                        words->key_file, words->is_json};
    return conclude(words, restore_plan_write(&request, &out), &out);
}

static int list_plain(const Words *words, const char *dir) {
    StoreSummary summary;
    Buf out = {0};
    if (!can_use(words, dir, PATH_READ))
        return STORE_NOT_DONE;
    Status status = store_summary_read(dir, words->key, NULL, &summary);
    if (status == OK && words->is_json) {
        buf_append_lit(&out, "{\"done\":true,\"backups\":[{");
        json_add_time(&out, "time", summary.time_ns);
        store_summary_write_json(&out, &summary, true);
        buf_append_lit(&out, "}]}\n");
    } else if (status == OK) {
        store_summary_write_text(&out, &summary);
    }
    store_summary_done(&summary);
    return status == OK ? conclude(words, STORE_WHOLE, &out) : not_done(words, status, NULL);
}

static int act_on_target(const Words *words) {
    Buf out = {0};
    if (words->count != 2)
        return wrong_count(words);
    if (words->is_drill)
        return conclude(words, repository_command_drill(words->repository, words->work_dir, &out),
                        &out);
    if (words->accepts_loss)
        return conclude(words, repository_command_accept_loss(words->repository, &out), &out);
    if (words->removed_history)
        return conclude(words, repository_command_remove_history(words->repository, &out), &out);
    if (words->repository)
        return conclude(words, repository_command_list(words->repository, words->is_verify, &out),
                        &out);
    CLEANUP(path_free) char *mark = path_join(words->words[1], "BACKUP");
    if (path_state(mark) != PATH_ABSENT)
        return (words->is_verify ? check : list_plain)(words, words->words[1]);
    buf_printf(&out, "no finished backup there: %s is missing", mark);
    return conclude(words, STORE_NOT_DONE, &out);
}

/* Says so if the point lies behind the backup's end. */
static void write_reach(const Words *words, const RestorePoint *point, const RestoreReport *report,
                        Buf *out) {
    const bool is_short =
        report->end_ns && (point->has_time ? point->time_ns > report->end_ns
                                           : point->last_block > report->last_block);
    if (words->is_json && report->end_ns) {
        json_add_time(out, "backup_time", report->end_ns);
        json_add_true_if(out, "beyond_backup", is_short);
    } else if (is_short) {
        buf_append_lit(out, "warning: the backup reaches only to ");
        time_write(out, report->end_ns);
        buf_printf(out, ", not to %s%s. What was written later is not restored\n",
                   words->at ? "" : "block ", words->at ? words->at : words->seq);
    }
}

/* Returns the exit code so far, and reports a failure. out_notes gets more for the report. */
static int restore_files(const Words *words, const RestorePoint *point, RestoreReport *out_report,
                         Buf *out_notes) {
    const char *target = words->words[1], *dir = words->words[2];
    if ((!words->repository && !can_read_backup(words, target)) || !can_use(words, dir, PATH_WRITE))
        return STORE_NOT_DONE;
    if (words->repository) {
        int code = repository_command_restore(words->repository, dir, point, out_report, out_notes);
        return code == STORE_NOT_DONE ? conclude(words, code, out_notes) : code;
    }
    Status status = backup_restore(target, dir, point, out_report);
    return status == OK ? STORE_WHOLE : not_restored(words, status, out_report);
}

static bool has_store(const char *path) {
    CLEANUP(path_free) char *dir = store_path_find(path);
    return restore_mark_find(dir) == ERR_NOT_FOUND &&
           super_read(dir, &(Super){0}, &(bool){0}) == OK;
}

static int restore(const Words *words) {
    RestorePoint point;
    RestoreReport report;
    Buf out = {0}, time = {0}, notes = {0};
    if (words->count != 3)
        return wrong_count(words);
    if (!read_point(words, &point))
        return arguments_refuse(words->arguments,
                                "give either --at with a time such as 2026-12-01T09:00:00Z, or "
                                "--seq with the number of a block");
    if (words->if_empty && has_store(words->words[2])) {
        buf_append(&out, words->is_json ? LIT("{\"done\":true,\"skipped\":true}\n")
                                        : LIT("nothing is restored: the directory has a store\n"));
        return conclude(words, STORE_WHOLE, &out);
    }
    point.key = words->key;
    point.needs_key = words->is_standalone;
    const int code = restore_files(words, &point, &report, &notes);
    if (code == STORE_NOT_DONE)
        return code;
    bool is_time_known = report.last_time_ns != 0; /* not without the key */
    if (is_time_known && !words->is_json)
        buf_append_lit(&time, ", newest entry of ");
    if (is_time_known || words->is_json)
        time_write(&time, report.last_time_ns);
    if (words->is_json || !words->repository || report.damaged_blocks) /* --seq needs blocks */
        buf_printf(
            &out,
            words->is_json
                ? "{\"done\":true,\"segments\":%llu,\"records\":%llu,\"last_block\":%llu,"
                  "\"checkpoint\":%llu,\"damaged_blocks\":%llu,\"last_time\":\"%.*s\""
                : "%llu segments, %llu records, up to block %llu, checkpoint %llu, %llu damaged "
                  "blocks%.*s\n",
            (unsigned long long)report.segments, (unsigned long long)report.records,
            (unsigned long long)report.last_block, (unsigned long long)report.checkpoint,
            (unsigned long long)report.damaged_blocks, SLICE_ARG(buf_slice(&time)));
    buf_done(&time);
    store_report_write_path(&out, words->is_json, "directory", "restored", words->words[2]);
    buf_append(&out, buf_slice(&notes));
    buf_done(&notes);
    write_reach(words, &point, &report, &out);
    if (report.is_mark_lost)
        buf_append(
            &out, words->is_json
                      ? LIT(",\"damaged_mark\":true")
                      : LIT("damaged: the file BACKUP, which tells whether the log has its end\n"));
    return finish(words, words->words[2],
                  code == STORE_DAMAGED || report.damaged_blocks || report.is_mark_lost, &out);
}

static Words read_words(const Arguments *arguments) {
    Words words = {
        .words = {arguments->command->name},
        .count = 1,
        .arguments = arguments,
        .at = flag_text(arguments, "at"),
        .seq = flag_text(arguments, "seq"),
        .history = flag_text(arguments, "history"),
        .removed_history = flag_text(arguments, "remove-history"),
        .key_file = flag_text(arguments, "key-file"),
        .config_file = flag_text(arguments, "config"),
        .server = flag_text(arguments, "from"),
        .keep = flag_text(arguments, "keep"),
        .endpoint = flag_text(arguments, "endpoint"),
        .region = flag_text(arguments, "s3-region"),
        .ca_file = flag_text(arguments, "ca-file"),
        .credentials_file = flag_text(arguments, "credentials-file"),
        .work_dir = flag_text(arguments, "work-dir"),
        .is_json = flag_is_given(arguments, "json"),
        .is_repair = flag_is_given(arguments, "repair"),
        .is_plan = flag_is_given(arguments, "plan"),
        .is_standalone = flag_is_given(arguments, "standalone"),
        .is_list = flag_is_given(arguments, "list"),
        .is_verify = flag_is_given(arguments, "verify"),
        .accepts_loss = flag_is_given(arguments, "accept-loss"),
        .is_drill = flag_is_given(arguments, "drill"),
        .is_forced = flag_is_given(arguments, "force"),
        .if_empty = flag_is_given(arguments, "if-empty"),
    };
    ASSERT(arguments->words.len < WORDS_MAX);
    for (size_t i = 0; i < arguments->words.len; i++)
        words.words[words.count++] = arguments->words.at[i];
    return words;
}

/* The archive lies in bad/ of the store that has its key. */
static int decrypt_archive(const Words *words) {
    CLEANUP(path_free) char *store = path_join(words->words[1], "../..");
    StoreScan scan;
    Status status = store_scan_open(store, &scan);
    if (status != OK)
        return not_done(words, status, "the archive must be in the folder bad/ of its store");
    const char *why = "it needs the store's key, from --key-file or HOLDWATER_KEY";
    status = words->key.len ? store_scan_unlock(&scan, words->key) : ERR_DENIED;
    if (status == OK) {
        status = archive_dir_decrypt(&(ArchiveDir){words->words[1], scan.cipher}, words->words[2]);
        why = status == ERR_EXISTS ? "the target has an archive"
                                   : "the encrypted archive is not copied";
    }
    store_scan_done(&scan);
    return status == OK ? STORE_WHOLE : not_done(words, status, why);
}

static int back_up_to_repository(const Words *words, const char *dir) {
    RepositoryCommand command = *words->repository;
    Buf out = {0};
    command.job.dir = dir;
    return conclude(words, repository_command_back_up(&command, &out), &out);
}

/* A form of `backup` that takes no DIR. */
static bool acts_on_target(const Words *words) {
    return strcmp(words->words[0], "backup") == 0 && words->arguments->is_selected;
}

static bool makes_backup(const Words *words) {
    return strcmp(words->words[0], "backup") == 0 && !acts_on_target(words);
}

/* Which word is TARGET. */
static int target_index(const Words *words) {
    return makes_backup(words) ? 2 : 1;
}

static int run(const Words *words) {
    for (int i = 1; i < words->count; i++)
        if (!(words->repository && i == target_index(words)) && !is_local(words, words->words[i]))
            return STORE_NOT_DONE;
    file_owner_follow_folders();
    if (strcmp(words->words[0], "decrypt-archive") == 0)
        return decrypt_archive(words);
    if (strcmp(words->words[0], "restore") == 0)
        return words->is_plan ? plan(words) : restore(words);
    if (acts_on_target(words))
        return act_on_target(words);
    bool is_backup = makes_backup(words);
    if (words->count != (is_backup ? 3 : 2))
        return wrong_count(words);
    char *dir = store_path_find(words->words[1]);
    int code = restore_mark_find(dir) == OK
                   ? not_done(words, ERR_CORRUPT, BACKUP_UNFINISHED_RESTORE)
               : words->repository ? back_up_to_repository(words, dir)
               : is_backup         ? backup(words, dir)
                                   : check(words, dir);
    mem_free(dir);
    return code;
}

static Slice flag_or(const char *flag, Slice configured) {
    return flag ? slice_of_text(flag) : configured;
}

/* Flags go before the block. */
static int run_on_repository(Words words, const BackupBlock *block, Slice server) {
    const bool is_about_all = acts_on_target(&words) || words.is_plan;
    RepositoryCommand command = {.config_file = words.config_file,
                                 .own_server = server,
                                 .is_own_store = words.is_own_store,
                                 .key_before = words.key_before,
                                 .is_of_operator = words.is_of_operator,
                                 .is_forced = words.is_forced,
                                 .is_json = words.is_json};
    BackupJob *job = &command.job;
    *job = (BackupJob){
        .target = {.to = slice_of_text(words.words[target_index(&words)]),
                   .endpoint = flag_or(words.endpoint, block->endpoint),
                   .region = flag_or(words.region, block->region),
                   .ca_file = flag_or(words.ca_file, block->ca_file),
                   .credentials_file = flag_or(words.credentials_file, block->credentials_file),
                   .is_of_block = words.config_file != NULL},
        .server = flag_or(words.server, is_about_all ? (Slice){0} : server),
        .keep_ns = block->keep_ns,
        .every_ns = block->every_ns,
        .key = words.key,
        .is_repair = words.is_repair,
    };
    if (!words.credentials_file) {
        job->target.access_key = block->access_key;
        job->target.secret_key = block->secret_key;
    }
    if (words.keep && period_parse(slice_of_text(words.keep), &job->keep_ns) != OK)
        return not_done(&words, ERR_SYNTAX, "--keep takes a duration such as 36h or 14d");
    const char *history = words.history ? words.history : words.removed_history;
    if (history && !history_key_parse(slice_of_text(history), &command.history))
        return not_done(&words, ERR_SYNTAX, HISTORY_KEY_EXPECTED);
    words.repository = &command;
    return run(&words);
}

/* The options give TARGET and the key, and DIR unless the command line has one. */
static int run_with_options(Words words, const Options *options) {
    const bool has_dir = !acts_on_target(&words) && !words.is_plan;
    /* A server without a name in its file may have one from --name, so no report expects this. */
    const Slice name = options->server_name.len || !has_dir ? options->server_name : LIT("server");
    CLEANUP(path_free) char *target = slice_to_text(options->backup.to);
    Buf dir = {0};
    if (words.count > 1 + has_dir)
        return arguments_refuse(words.arguments, "give either TARGET or -c FILE");
    if (!target[0])
        return not_done(&words, ERR_NOT_FOUND, "the configuration has no backup block");
    store_dir_choose(options, false, &dir, &(bool){0});
    words.is_own_store = words.count == 1 && options->server_name.len;
    words.words[1] = words.words[2] = words.count == 2 ? words.words[1] : buf_text(&dir);
    words.words[target_index(&words)] = target;
    words.count = 2 + has_dir;
    words.key = words.key.len ? words.key : options->jetstream.key;
    words.key_before = options->jetstream.key_before;
    const int code = run_on_repository(words, &options->backup, name);
    buf_done(&dir);
    return code;
}

static bool has_target(const Words *words) {
    return strcmp(words->words[0], "backup") == 0 || strcmp(words->words[0], "restore") == 0;
}

/* For the other commands they give the key, and DIR unless the command line has one. */
static int run_on_store(Words words, const Options *options) {
    Buf dir = {0};
    store_dir_choose(options, false, &dir, &(bool){0});
    if (words.count == 1)
        words.words[words.count++] = buf_text(&dir);
    words.key = words.key.len ? words.key : options->jetstream.key;
    const int code = run(&words);
    buf_done(&dir);
    return code;
}

static int run_with_config_file(const Words *words) {
    const CommandLine line = {.config_file = slice_of_text(words->config_file)};
    Buf errors = {0}, warnings = {0};
    Options *options = NULL;
    Status status = options_load(&line, NULL, &errors, &warnings, &options);
    errors.len -= slice_ends_with(buf_slice(&errors), LIT("\n"));
    const int code = status == OK
                         ? (has_target(words) ? run_with_options : run_on_store)(*words, options)
                         : not_done(words, ERR_SYNTAX, buf_text(&errors));
    options_free(options);
    buf_done(&errors);
    buf_done(&warnings);
    return code;
}

static int run_as_operator(Words words) {
    Buf file = {0}, error = {0};
    const Status status = operator_config_find(words.arguments, &file, &error);
    words.config_file = buf_text(&file);
    words.is_of_operator =
        flag_is_given(words.arguments, "operator-dir") || getenv("HOLDWATER_OPERATOR_DIR");
    const int code = status == OK ? run_with_config_file(&words)
                     : status == ERR_NOT_FOUND
                         ? arguments_refuse(words.arguments, OPERATOR_CONFIG_NO_TARGET)
                         : not_done(&words, ERR_SYNTAX, buf_text(&error));
    buf_done(&file);
    buf_done(&error);
    return code;
}

static int choose_target_and_run(const Words *words) {
    const char *target = words->words[target_index(words)];
    const bool has_s3_flags =
        words->endpoint || words->region || words->ca_file || words->credentials_file;
    if (words->config_file)
        return run_with_config_file(words);
    if (!has_target(words))
        return run(words);
    if (!target)
        return acts_on_target(words) || words->is_plan ? run_as_operator(*words)
                                                       : wrong_count(words);
    if (has_s3_flags && !target_is_s3(slice_of_text(target)))
        return arguments_refuse(words->arguments,
                                "the options for S3 need a TARGET that begins with s3://");
    const bool needs_repository = words->keep || words->server || words->history ||
                                  words->removed_history || words->accepts_loss || words->is_drill;
    if (!needs_repository && !repository_command_is_for(target))
        return run(words);
    if (store_path_may_have(target) && !target_is_s3(slice_of_text(target)))
        return not_done(words, ERR_EXISTS,
                        "these options are for a repository, not for a store or a plain backup");
    return run_on_repository(*words, &(BackupBlock){0}, (Slice){0});
}

void store_command_take_word(int argc, char **argv) {
    static char flags[][sizeof "--remove-history"] = {"--list", "--verify", "--drill",
                                                      "--accept-loss", "--remove-history"};
    if (argc < 3 || strcmp(argv[1], "backup") != 0)
        return;
    for (size_t i = 0; i < sizeof flags / sizeof flags[0]; i++) {
        if (strcmp(argv[2], flags[i] + strlen("--")) != 0)
            continue;
        CLEANUP(path_free) char *dir = store_path_find(argv[2]);
        if (!store_path_may_have(dir) && !repository_command_is_for(argv[2]))
            argv[2] = flags[i];
    }
}

int store_command_run(const Arguments *arguments) {
    Words words = read_words(arguments);
    for (int i = 1; i < words.count; i++)
        if (!words.words[i][0] || strcmp(words.words[i], "-") == 0)
            return arguments_refuse(arguments, "\"%s\" is not a folder", words.words[i]);
    char *key;
    Status status = store_key_read(words.key_file, &key);
    if (status != OK)
        return not_done(&words, status, "the key file holds no key");
    if (key)
        words.key = slice_of_text(key);
    int code = choose_target_and_run(&words);
    mem_free(key);
    return code;
}
