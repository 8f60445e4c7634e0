#include "server/store_command.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "io/disk.h"
#include "proto/json.h"
#include "proto/timefmt.h"
#include "server/check_command.h"
#include "store/format/restore_mark.h"
#include "store/tool/backup.h"
#include "store/tool/store_path.h"

typedef struct Words {
    const char *words[3]; /* without options */
    int count;
    bool is_json, is_repair, is_bad;
    const char *at, *seq, *key_file;
    Slice key;
} Words;

static void print(FILE *to, Buf *text) {
    (void)fwrite(text->ptr, 1, text->len, to);
    (void)fflush(to);
    buf_done(text);
}

static int usage(void) {
    (void)fprintf(stderr, "usage: holdwater backup DIR TARGET [--repair] [--json]\n"
                          "       holdwater restore TARGET DIR [--at TIME | --seq BLOCK]"
                          " [--key-file FILE] [--json]\n"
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
    if (!cause && (!why || !words->is_json))
        cause = status_text(status);
    buf_printf(&text, "%s%s%s", why ? why : "", why && cause ? ": " : "", cause ? cause : "");
    if (words->is_json) {
        buf_append_lit(&out, "{\"done\":false,\"error\":");
        json_write_string(&out, buf_slice(&text));
        buf_append_lit(&out, "}\n");
    } else {
        buf_printf(&out, "holdwater: %s: %s\n", words->words[0], buf_text(&text));
    }
    print(words->is_json ? stdout : stderr, &out);
    buf_done(&text);
    return STORE_NOT_DONE;
}

/* --- backup, restore --- */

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
    if (words->is_json)
        buf_append(out, losses.is_locked || status != OK ? LIT(",\"locked\":true}\n") : LIT("}\n"));
    else if (losses.is_locked && is_restore)
        buf_append_lit(out, "encrypted: without the key it is not checked whether the store has "
                            "all that its checkpoint refers to\n");
    print(stdout, out);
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

static int backup(const Words *words, const char *dir) {
    BackupReport report;
    Buf out = {0};
    Status status = (words->is_repair ? backup_repair : backup_run)(dir, words->words[2], &report);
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
    if (words->is_repair)
        write_repairs(words, &report, &out);
    return finish(words, words->words[2],
                  report.damaged_blocks || report.damaged_checkpoints || report.is_target_damaged,
                  &out);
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
    Status status = check_command_run(dir, words->key, words->is_json, &code);
    if (status == OK)
        return code;
    return not_done(words, status, status == ERR_DENIED ? "the key is not the store's" : NULL);
}

static int restore(const Words *words) {
    RestorePoint point;
    RestoreReport report;
    Buf out = {0}, time = {0};
    if (words->count != 3 || !read_point(words, &point))
        return usage();
    point.key = words->key;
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
        else if (value || argv[i][0] == '-' || argv[i][0] == '\0' || words.count == 3)
            words.is_bad = true;
        else
            words.words[words.count++] = argv[i];
    }
    return words;
}

bool store_command_is(const char *word) {
    return strcmp(word, "backup") == 0 || strcmp(word, "restore") == 0 ||
           strcmp(word, "check-store") == 0;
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

static int run(const Words *words) {
    if (strcmp(words->words[0], "restore") == 0)
        return restore(words);
    bool is_backup = strcmp(words->words[0], "backup") == 0;
    if (words->count != (is_backup ? 3 : 2))
        return usage();
    char *dir = store_path_find(words->words[1]);
    int code = restore_mark_is_set(dir) ? not_done(words, ERR_CORRUPT, BACKUP_UNFINISHED_RESTORE)
               : is_backup              ? backup(words, dir)
                                        : check(words, dir);
    mem_free(dir);
    return code;
}

int store_command_run(int argc, char **argv) {
    Words words = parse(argc, argv);
    if (words.is_bad || words.count == 0)
        return usage();
    bool is_restore = strcmp(words.words[0], "restore") == 0;
    if ((!is_restore && (words.at || words.seq)) ||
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
