#include "server/command/store_command.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "io/disk.h"
#include "io/file_owner.h"
#include "jetstream/catalog/store_summary.h"
#include "jetstream/takeover/takeover_dir.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "proto/timefmt.h"
#include "server/command/check_command.h"
#include "server/command/import_command.h"
#include "server/command/restore_plan.h"
#include "store/format/archive_dir.h"
#include "store/format/path.h"
#include "store/format/restore_mark.h"
#include "store/tool/backup.h"
#include "store/tool/store_access.h"
#include "store/tool/store_path.h"
#include "store/tool/store_scan.h"

enum { WORDS_MAX = 257 }; /* the command, and a target for each server */

typedef struct Words {
    const char *words[WORDS_MAX]; /* without options */
    int count;
    bool is_json, is_repair, is_plan, is_standalone, is_bad;
    const char *at, *seq, *key_file;
    Slice key;
    Buf *out;                      /* gets the report; NULL: it is printed */
    const AtomicCount *is_stopped; /* may be NULL */
} Words;

static void print(const Words *words, FILE *to, Buf *text) {
    if (words->out) {
        buf_append(words->out, buf_slice(text));
    } else {
        (void)fwrite(text->ptr, 1, text->len, to);
        (void)fflush(to);
    }
    buf_done(text);
}

static int usage(void) {
    (void)fprintf(stderr, "usage: holdwater backup DIR TARGET [--repair] [--json]\n"
                          "       holdwater backup --cluster URL [--creds FILE] [--json]\n"
                          "       holdwater restore --plan TARGET... [--key-file FILE] [--json]\n"
                          "       holdwater restore TARGET DIR [--at TIME | --seq BLOCK]"
                          " [--standalone]"
                          " [--key-file FILE] [--json]\n"
                          "       holdwater decrypt-archive ARCHIVE TARGET [--key-file FILE]\n"
                          "       holdwater check-store DIR [--key-file FILE] [--json]\n");
    return STORE_NOT_DONE;
}

/* What the system said, where that tells an operator more than the status does; else NULL. */
static const char *system_error(Status status) {
    static const int telling[] = {EACCES, EPERM, EROFS, ENOTDIR, ENOSPC, EDQUOT, EFBIG, EMFILE};
    for (size_t i = 0; i < sizeof telling / sizeof telling[0]; i++)
        if ((status == ERR_IO || status == ERR_FULL) && errno == telling[i])
            return strerror(errno);
    return NULL;
}

/* why: NULL, or what failed. */
static int not_done(const Words *words, Status status, const char *why) {
    const char *cause = system_error(status);
    Buf out = {0}, text = {0};
    const bool is_disk = status == ERR_IO || status == ERR_FULL || status == ERR_MEMORY;
    if (!cause && (!why || (is_disk && !words->is_json)))
        cause = status_text(status);
    buf_printf(&text, "%s%s%s", why ? why : "", why && cause ? ": " : "", cause ? cause : "");
    if (words->is_json) {
        buf_append_lit(&out, "{\"done\":false,\"error\":");
        json_write_string(&out, buf_slice(&text));
        buf_append_lit(&out, "}\n");
    } else {
        buf_printf(&out, "holdwater: %s: %s\n", words->words[0], buf_text(&text));
    }
    print(words, words->is_json ? stdout : stderr, &out);
    buf_done(&text);
    return STORE_NOT_DONE;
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

static void write_destination(const Words *words, const char *member, const char *verb, Buf *out) {
    Buf path = {0};
    path_write_absolute(&path, slice_of_text(words->words[2]));
    if (words->is_json)
        json_add_text(out, member, buf_slice(&path));
    else
        buf_printf(out, "%s to %s\n", verb, buf_text(&path));
    buf_done(&path);
}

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
    JetStreamOptions options = import_command_options(
        summary.cipher, summary.cipher == CIPHER_NONE ? (Slice){0} : words->key);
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

/* Ends the report in out with what the copy in dir lacks, and prints it. Returns the exit code. */
static int finish(const Words *words, const char *dir, bool is_damaged, Buf *out) {
    bool is_restore = strcmp(words->words[0], "restore") == 0;
    StoreLosses losses;
    Status status = check_command_find_losses(dir, words->key, words->is_json, &losses);
    buf_append(out, buf_slice(&losses.report));
    buf_done(&losses.report);
    if (status != OK && status != ERR_DENIED) { /* a backup does with any key */
        buf_done(out);
        return not_done(words, status, "the copy is written, and cannot be read");
    }
    if (words->is_standalone && (status = make_standalone(words, dir, &is_damaged, out)) != OK) {
        buf_done(out);
        return not_done(words, status, "the streams cannot be copied into a single server's store");
    }
    if (words->is_json)
        buf_append(out, losses.is_locked || status != OK ? LIT(",\"locked\":true}\n") : LIT("}\n"));
    else if (losses.is_locked && is_restore)
        buf_append_lit(out, "encrypted: without the key it is not checked whether the store has "
                            "all that its checkpoint refers to\n");
    print(words, stdout, out);
    return is_damaged || losses.is_any ? STORE_DAMAGED : STORE_WHOLE;
}

static int not_backed_up(const Words *words, Status status, const BackupReport *report) {
    Buf why = {0};
    if (!report->unknown_folder[0])
        return not_done(words, status, report->why);
    buf_printf(&why, "%s (%s)", report->why, report->unknown_folder);
    int code = not_done(words, status, buf_text(&why));
    buf_done(&why);
    return code;
}

static void write_repairs(const Words *words, const BackupReport *report, Buf *out) {
    const unsigned long long count = report->repaired_files;
    if (words->is_json)
        buf_printf(out, ",\"repaired_files\":%llu,\"damaged_target\":%s", count,
                   report->is_target_damaged ? "true" : "false");
    else
        buf_printf(out, "%llu files repaired, %s\n", count,
                   report->is_target_damaged ? "the target is still damaged: check-store says where"
                                             : "the target is whole");
}

typedef struct Description {
    Slice key;
    StoreSummary summary; /* its arena is NULL until it is read */
} Description;

/* BACKUP is not encrypted, so it does not name the streams of a store that is. */
static void describe(void *cookie, const char *target, Buf *out) {
    Description *description = cookie;
    StoreSummary *summary = &description->summary;
    if (store_summary_read(target, description->key, NULL, summary) == OK)
        store_summary_write_json(out, summary, summary->cipher == CIPHER_NONE);
}

/* out_about gets whose backup it is, as lines or JSON members. */
static Status run_backup(const Words *words, const char *dir, BackupReport *out_report,
                         Buf *out_about) {
    Description description = {.key = words->key};
    StoreSummary *summary = &description.summary;
    const BackupOptions options = {words->is_repair, words->is_stopped, describe, &description};
    Status status = backup_run_with(dir, words->words[2], &options, out_report);
    summary->is_backup = true;
    summary->time_ns = out_report->time_ns;
    if (status == OK && words->is_json) {
        json_add_time(out_about, "time", summary->time_ns);
        store_summary_write_json(out_about, summary, false);
    } else if (status == OK) {
        store_summary_write_text(out_about, summary);
    }
    if (summary->arena)
        store_summary_done(summary);
    return status;
}

static int backup(const Words *words, const char *dir) {
    BackupReport report;
    Buf out = {0}, about = {0};
    if (!can_use(words, dir, PATH_READ) || !can_use(words, words->words[2], PATH_WRITE))
        return STORE_NOT_DONE;
    Status status = run_backup(words, dir, &report, &about);
    if (status != OK)
        return not_backed_up(words, status, &report);
    buf_printf(&out,
               words->is_json
                   ? "{\"done\":true,\"segments\":%llu,\"segments_written\":%llu,"
                     "\"bytes_written\":%llu,\"last_block\":%llu,\"damaged_blocks\":%llu,"
                     "\"damaged_checkpoints\":%llu"
                   : "%llu segments, %llu of them changed, %llu bytes written, up to block %llu, "
                     "%llu damaged blocks, %llu damaged checkpoints\n",
               (unsigned long long)report.segments, (unsigned long long)report.segments_written,
               (unsigned long long)report.bytes_written, (unsigned long long)report.last_block,
               (unsigned long long)report.damaged_blocks,
               (unsigned long long)report.damaged_checkpoints);
    buf_append(&out, buf_slice(&about));
    buf_done(&about);
    write_destination(words, "target", "backed up", &out);
    if (path_is_on_same_file_system(dir, words->words[2]))
        buf_append(&out, words->is_json ? LIT(",\"same_file_system\":true")
                                        : LIT("warning: the backup is on the same file system as "
                                              "the store, so one failed disk loses both\n"));
    if (words->is_repair)
        write_repairs(words, &report, &out);
    return finish(words, words->words[2],
                  report.damaged_blocks || report.damaged_checkpoints || report.is_target_damaged,
                  &out);
}

int store_command_back_up(const char *dir, const char *target, const AtomicCount *is_stopped,
                          Buf *out) {
    const Words words = {
        .words = {"backup", dir, target}, .is_json = true, .out = out, .is_stopped = is_stopped};
    return backup(&words, dir);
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
    Status status = check_command_run(dir, words->key, words->is_json, &code);
    if (status == OK)
        return code;
    if (status == ERR_AGAIN)
        return not_done(words, status, "the store changes too fast: check a backup of it");
    return not_done(words, status, status == ERR_DENIED ? "the key is not the store's" : NULL);
}

static int plan(const Words *words) {
    Buf out = {0};
    if (words->count < 2 || words->at || words->seq || words->is_standalone)
        return usage();
    for (int i = 1; i < words->count; i++)
        if (!can_read_backup(words, words->words[i]))
            return STORE_NOT_DONE;
    const RestorePlanRequest request = {words->words + 1, (size_t)words->count - 1, words->key,
                                        words->key_file, words->is_json};
    const int code = restore_plan_write(&request, &out);
    if (code == STORE_NOT_DONE)
        (void)not_done(words, ERR_RANGE, buf_text(&out));
    else
        print(words, stdout, &out);
    buf_done(&out);
    return code;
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

static int restore(const Words *words) {
    RestorePoint point;
    RestoreReport report;
    Buf out = {0}, time = {0};
    if (words->count != 3 || !read_point(words, &point))
        return usage();
    if (!can_read_backup(words, words->words[1]) || !can_use(words, words->words[2], PATH_WRITE))
        return STORE_NOT_DONE;
    point.key = words->key;
    point.needs_key = words->is_standalone;
    Status status = backup_restore(words->words[1], words->words[2], &point, &report);
    if (status != OK)
        return not_restored(words, status, &report);
    bool is_time_known = report.last_time_ns != 0; /* not without the key */
    if (is_time_known && !words->is_json)
        buf_append_lit(&time, ", newest entry of ");
    if (is_time_known || words->is_json)
        time_write(&time, report.last_time_ns);
    buf_printf(&out,
               words->is_json
                   ? "{\"done\":true,\"segments\":%llu,\"records\":%llu,\"last_block\":%llu,"
                     "\"checkpoint\":%llu,\"damaged_blocks\":%llu,\"last_time\":\"%.*s\""
                   : "%llu segments, %llu records, up to block %llu, checkpoint %llu, %llu damaged "
                     "blocks%.*s\n",
               (unsigned long long)report.segments, (unsigned long long)report.records,
               (unsigned long long)report.last_block, (unsigned long long)report.checkpoint,
               (unsigned long long)report.damaged_blocks, SLICE_ARG(buf_slice(&time)));
    buf_done(&time);
    write_destination(words, "directory", "restored", &out);
    write_reach(words, &point, &report, &out);
    if (report.is_mark_lost)
        buf_append(
            &out, words->is_json
                      ? LIT(",\"damaged_mark\":true")
                      : LIT("damaged: the file BACKUP, which tells whether the log has its end\n"));
    return finish(words, words->words[2], report.damaged_blocks || report.is_mark_lost, &out);
}

static Words parse(int argc, char **argv) {
    Words words = {0};
    for (int i = 1; i < argc; i++) {
        const char **value = strcmp(argv[i], "--at") == 0         ? &words.at
                             : strcmp(argv[i], "--seq") == 0      ? &words.seq
                             : strcmp(argv[i], "--key-file") == 0 ? &words.key_file
                                                                  : NULL;
        if (value && i + 1 < argc)
            *value = argv[++i];
        else if (strcmp(argv[i], "--json") == 0)
            words.is_json = true;
        else if (strcmp(argv[i], "--repair") == 0)
            words.is_repair = true;
        else if (strcmp(argv[i], "--plan") == 0)
            words.is_plan = true;
        else if (strcmp(argv[i], "--standalone") == 0)
            words.is_standalone = true;
        else if (value || argv[i][0] == '-' || argv[i][0] == '\0' || words.count == WORDS_MAX)
            words.is_bad = true;
        else
            words.words[words.count++] = argv[i];
    }
    return words;
}

bool store_command_is(const char *word) {
    return strcmp(word, "backup") == 0 || strcmp(word, "restore") == 0 ||
           strcmp(word, "check-store") == 0 || strcmp(word, "decrypt-archive") == 0;
}

Status store_command_read_key(const char *file, char **out_key) {
    enum { KEY_BYTES_MAX = 64 * 1024 };
    const char *text = getenv("HOLDWATER_KEY");
    size_t len;
    *out_key = NULL;
    if (file == NULL) {
        *out_key = text && text[0] ? mem_copy(text, strlen(text)) : NULL;
        return OK;
    }
    Status status = disk_read_file(file, KEY_BYTES_MAX, out_key, &len);
    while (status == OK && len && strchr("\r\n", (*out_key)[len - 1]))
        (*out_key)[--len] = '\0';
    return status == OK && len == 0 ? ERR_SYNTAX : status;
}

/* The archive lies in bad/ of the store that has its key. */
static int decrypt_archive(const Words *words) {
    if (words->count != 3 || words->is_json)
        return usage();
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

static int run(const Words *words) {
    for (int i = 1; i < words->count; i++)
        if (!is_local(words, words->words[i]))
            return STORE_NOT_DONE;
    file_owner_follow_folders();
    if (strcmp(words->words[0], "decrypt-archive") == 0)
        return decrypt_archive(words);
    if (strcmp(words->words[0], "restore") == 0)
        return words->is_plan ? plan(words) : restore(words);
    bool is_backup = strcmp(words->words[0], "backup") == 0;
    if (words->count != (is_backup ? 3 : 2))
        return usage();
    char *dir = store_path_find(words->words[1]);
    int code = restore_mark_find(dir) == OK
                   ? not_done(words, ERR_CORRUPT, BACKUP_UNFINISHED_RESTORE)
               : is_backup ? backup(words, dir)
                           : check(words, dir);
    mem_free(dir);
    return code;
}

int store_command_run(int argc, char **argv) {
    Words words = parse(argc, argv);
    if (words.is_bad || words.count == 0)
        return usage();
    bool is_restore = strcmp(words.words[0], "restore") == 0;
    if ((!is_restore && (words.at || words.seq || words.is_plan || words.is_standalone)) ||
        (words.is_repair && strcmp(words.words[0], "backup") != 0))
        return usage();
    char *key;
    Status status = store_command_read_key(words.key_file, &key);
    if (status != OK) {
        mem_free(key);
        return not_done(&words, status, "the key file holds no key");
    }
    if (key)
        words.key = slice_of_text(key);
    int code = run(&words);
    mem_free(key);
    return code;
}
