#include "admin/restore/key_restore.h"

#include <string.h>

#include "admin/restore/copy_advice.h"
#include "admin/restore/key_writes.h"
#include "admin/restore/restore_command.h"
#include "admin/terminal.h"
#include "cli/printable.h"
#include "proto/bucket.h"
#include "proto/redis/redis_key.h"
#include "proto/subject.h"

static const char *const action_names[] = {
    [KEY_PUT] = "put", [KEY_DELETE] = "delete", [KEY_SKIP] = "skip"};
static const struct {
    const char *name, *text;
} results[] = {
    [KEY_NOT_SENT] = {"not_sent", "not written"},
    [KEY_UNKNOWN] = {"unknown", "not known to be written"},
    [KEY_DONE] = {"done", ""},
    [KEY_CHANGED] = {"changed", "left, as it has changed since the preview"},
    [KEY_REFUSED] = {"refused", "refused: "},
};

static const char *key_of(const KeyRestore *restore, const KeyChange *change) {
    const size_t prefix_len = restore->filter.len - strlen(restore->keys);
    return change->subject + strnlen(change->subject, prefix_len);
}

static size_t count(const KeyRestore *restore, KeyAction action, KeyResult result) {
    size_t found = 0;
    for (size_t i = 0; i < restore->changes.differing.len; i++) {
        const KeyChange *change = restore->changes.differing.at[i];
        found += change->action == action && change->result == result;
    }
    return found;
}

/* Keys and values must not control the terminal. Takes line. */
static void print_line(FILE *to, Buf *line) {
    Buf safe = {0};
    printable_write(&safe, buf_slice(line));
    (void)fprintf(to, "%s\n", buf_text(&safe));
    buf_done(&safe);
    buf_done(line);
}

/* ---- the preview ---- */

static void write_value(Buf *out, const KeyValue *value) {
    if (!value->exists) {
        buf_append_lit(out, "(none)");
        return;
    }
    if (value->tree_revision) {
        buf_append_lit(out, "(a large collection)");
        return;
    }
    buf_append_char(out, '"');
    buf_append(out, slice_first(slice_from(value->start, sizeof value->start), value->bytes));
    buf_append_char(out, '"');
    if (value->bytes > sizeof value->start)
        buf_printf(out, "... (%zu bytes)", value->bytes);
}

static void print_preview(const KeyRestore *restore) {
    const json_t *head = restore->reader->head;
    Buf line = {0};

    for (size_t i = 0; i < restore->changes.differing.len; i++) {
        KeyChange *change = restore->changes.differing.at[i];
        buf_printf(&line, "%-6s  %s  ",
                   change->result == KEY_REFUSED ? "fail" : action_names[change->action],
                   key_of(restore, change));
        if (change->reason.len) {
            buf_append(&line, buf_slice(&change->reason));
        } else {
            write_value(&line, &change->live);
            buf_append_lit(&line, " -> ");
            write_value(&line, &change->old);
        }
        print_line(stdout, &line);
    }
    buf_printf(
        &line,
        "%s as of %s, from the backup of %s: %zu to put, %zu to delete, %zu skipped, %zu unchanged",
        restore->stream, text_of(head, "time"), text_of(head, "server"),
        count(restore, KEY_PUT, KEY_NOT_SENT), count(restore, KEY_DELETE, KEY_NOT_SENT),
        count(restore, KEY_SKIP, KEY_NOT_SENT), restore->changes.same);
    if (count(restore, KEY_PUT, KEY_REFUSED))
        buf_printf(&line, ", %zu cannot be put back", count(restore, KEY_PUT, KEY_REFUSED));
    print_line(stdout, &line);
}

static bool confirm(const KeyRestore *restore) {
    if (restore->is_forced ||
        count(restore, KEY_PUT, KEY_NOT_SENT) + count(restore, KEY_DELETE, KEY_NOT_SENT) == 0)
        return true;
    if (restore->is_json)
        return side_fail(restore->to, "this is a preview. Add --force to write");
    (void)fputs("Type \"yes\" to write these changes: ", stdout);
    if (terminal_read_yes())
        return true;
    return side_fail(restore->to, "answer \"yes\", or add --force");
}

/* ---- the run ---- */

bool key_restore_prepare(KeyRestore *restore) {
    Side *to = restore->to;

    if (bucket_is_object_stream(slice_of_text(restore->stream)))
        return side_fail(to,
                         "--keys is for key-value buckets. To get objects back, restore their "
                         "bucket beside the live one with --as and --deleted, and copy them over");
    if (!bucket_is_kv_stream(slice_of_text(restore->stream)))
        return side_fail(to, "--keys is for key-value buckets: --stream KV_<bucket>");
    buf_printf(&restore->filter, KV_SUBJECT_PREFIX "%s.%s",
               restore->stream + strlen(KV_STREAM_PREFIX), restore->keys);
    if (!subject_is_valid(buf_slice(&restore->filter)))
        return side_fail(to, "--keys takes a key or a pattern, such as 'flags.>'");
    restore->changes = (KeyChanges){to, restore->stream, buf_text(&restore->filter)};
    restore->info = side_call(to, NULL, "STREAM.INFO.%s", restore->stream);
    if (to->code == CODE_NO_STREAM)
        return side_fail(to, "the bucket does not exist. Restore all of it, without --keys");
    const json_t *config = json_object_get(restore->info, "config");
    if (json_object_get(config, "mirror") || json_is_true(json_object_get(config, "sealed")))
        return side_fail(to, "the bucket is a mirror or sealed, and takes no writes");
    return restore->info != NULL;
}

/* A bucket that was created again has other values under the same revisions. */
static bool is_same_bucket(const KeyRestore *restore) {
    json_auto_t *info = side_call(restore->to, NULL, "STREAM.INFO.%s", restore->stream);
    return info && (strcmp(text_of(info, "created"), text_of(restore->info, "created")) == 0 ||
                    side_fail(restore->to, "the bucket was replaced since the preview"));
}

/* A key that the copy lacks would be deleted, so the copy must be exact. */
static bool check_copy(const KeyRestore *restore) {
    const json_t *head = restore->reader->head;

    if (json_object_get(head, "requested_time"))
        return side_fail(restore->to,
                         "the backups lack that time. For the one that they have, use --at %s",
                         text_of(head, "time"));
    return !json_object_get(head, "incomplete") ||
           side_fail(restore->to, "the backup may lack keys. Use --as to look at what it has");
}

bool key_restore_compare(KeyRestore *restore) {
    key_changes_done(&restore->changes);
    restore->changes.only_absent = restore->only_absent;
    return check_copy(restore) && key_changes_find(&restore->changes, restore->reader);
}

bool key_restore_is_useful(const KeyRestore *restore) {
    return count(restore, KEY_SKIP, KEY_NOT_SENT) < restore->changes.differing.len;
}

/* Keys that were written since and have their old values again are the work of an earlier run. */
static bool explain_no_change(const KeyRestore *restore) {
    const KeyChanges *changes = &restore->changes;

    if (restore->only_absent)
        return side_fail(restore->to, "no absent key can be put back from that time");
    return (changes->has_later_write && changes->same) ||
           side_fail(restore->to, "no key can be put back from that time. Give an earlier --at, or "
                                  "--deleted instead to find the last deletes");
}

bool key_restore_run(KeyRestore *restore) {
    KeyChanges *changes = &restore->changes;

    if (changes->differing.len + changes->same == 0)
        return side_fail(restore->to, "no key matches, now or in the backup. If they were deleted "
                                      "before that time, give --deleted instead of --at");
    if (!restore->is_json)
        print_preview(restore);
    if (!key_restore_is_useful(restore))
        return explain_no_change(restore);
    if (restore->is_dry_run)
        return true;
    restore->is_confirmed = confirm(restore) && is_same_bucket(restore);
    return restore->is_confirmed && key_writes_run(changes);
}

/* ---- the result ---- */

/* jansson takes only UTF-8. */
static json_t *string_of(const char *text) {
    json_t *string = json_string(text);
    Buf safe = {0};

    if (string)
        return string;
    printable_write(&safe, slice_of_text(text));
    string = json_string(buf_text(&safe));
    buf_done(&safe);
    return string;
}

static void print_json(const KeyRestore *restore, const char *error) {
    json_t *keys = json_array();

    for (size_t i = 0; i < restore->changes.differing.len; i++) {
        KeyChange *change = restore->changes.differing.at[i];
        json_array_append_new(
            keys, json_pack("{sossssss*}", "key", string_of(key_of(restore, change)), "action",
                            action_names[change->action], "result", results[change->result].name,
                            "reason", change->reason.len ? buf_text(&change->reason) : NULL));
    }
    json_auto_t *report =
        json_pack("{sbso*sososI}", "done", !error && !restore->is_dry_run, "error",
                  error ? string_of(error) : NULL, "stream", string_of(restore->stream), "keys",
                  keys, "unchanged", (json_int_t)restore->changes.same);
    if (count(restore, KEY_PUT, KEY_REFUSED)) {
        Buf command = {0};
        copy_advice_write_command(&command, restore->arguments,
                                  text_of(restore->reader->head, "time"));
        json_object_set_new(report, "copy_command", string_of(buf_text(&command)));
        buf_done(&command);
    }
    json_object_update_missing(report, restore->reader->head);
    json_object_del(report, "config");
    (void)json_dumpf(report, stdout, JSON_COMPACT | JSON_ENSURE_ASCII);
    (void)putchar('\n');
}

static size_t count_left(const KeyRestore *restore) {
    return restore->changes.differing.len - count(restore, KEY_SKIP, KEY_NOT_SENT) -
           count(restore, KEY_PUT, KEY_DONE) - count(restore, KEY_DELETE, KEY_DONE);
}

/* Only Redis clients write collections, and they know a key by another name. */
static void write_collection(Buf *out, const KeyRestore *restore, const KeyChange *change) {
    Buf name = {0};

    if (redis_key_decode(&name, slice_of_text(key_of(restore, change)))) {
        buf_printf(out, " (the Redis %s ", COLLECTION_TYPE_NAMES[change->old.type].ptr);
        redis_key_quote(out, buf_slice(&name));
        buf_append_char(out, ')');
    }
    buf_done(&name);
}

static void print_left(const KeyRestore *restore, bool are_collections) {
    Buf line = {0};

    for (size_t i = 0; i < restore->changes.differing.len; i++) {
        KeyChange *change = restore->changes.differing.at[i];
        const bool is_collection = change->old.exists && change->old.type != COLLECTION_TYPES;
        if (change->action == KEY_SKIP || change->result == KEY_DONE ||
            is_collection != are_collections)
            continue;
        buf_printf(&line, "%s: %s%s", key_of(restore, change), results[change->result].text,
                   buf_text(&change->reason));
        if (is_collection)
            write_collection(&line, restore, change);
        print_line(stdout, &line);
    }
}

static void print_writes(const KeyRestore *restore) {
    print_left(restore, true); /* a collection may have lost thousands of elements */
    print_left(restore, false);
    (void)printf("%zu put, %zu deleted, %zu not restored\n", count(restore, KEY_PUT, KEY_DONE),
                 count(restore, KEY_DELETE, KEY_DONE), count_left(restore));
}

static void print_advice(const KeyRestore *restore) {
    Buf advice = {0};

    copy_advice_write(&advice, restore->arguments, text_of(restore->reader->head, "time"));
    print_safely(stdout, "%s", buf_text(&advice));
    buf_done(&advice);
}

static void print_text(const KeyRestore *restore, const char *error) {
    Buf line = {0};

    if (restore->is_confirmed)
        print_writes(restore);
    if (count(restore, KEY_PUT, KEY_REFUSED) && (restore->is_confirmed || !error))
        print_advice(restore);
    if (!error)
        return;
    (void)fflush(stdout);
    (void)fprintf(stderr, "holdwater: restore: %s",
                  restore->is_confirmed ? "" : "nothing was changed: ");
    for (Slice rest = slice_of_text(error), part; slice_cut(&rest, '\n', &part);) {
        buf_append(&line, part);
        print_line(stderr, &line);
    }
}

int key_restore_finish(KeyRestore *restore, const char *error) {
    const int code = error && !restore->is_confirmed                ? NOT_RESTORED
                     : restore->is_confirmed && count_left(restore) ? INCOMPLETE
                                                                    : RESTORED;

    (restore->is_json ? print_json : print_text)(restore, error);
    key_changes_done(&restore->changes);
    json_decref(restore->info);
    buf_done(&restore->filter);
    return code;
}
