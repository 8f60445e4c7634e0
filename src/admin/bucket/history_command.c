/* holdwater bucket history: prints all values that a key-value bucket has of one key. */
#include "admin/bucket/bucket_access.h"
#include "admin/bucket/data_commands.h"
#include "admin/bucket/key_headers.h"
#include "admin/bucket/key_line.h"
#include "base/utf8.h"
#include "cli/printable.h"
#include "proto/base64.h"
#include "proto/bucket.h"
#include "proto/headers.h"
#include "proto/json_members.h"
#include "proto/subject.h"
#include "proto/timefmt.h"

typedef struct Revision {
    uint64_t number;
    int64_t time_ns;
    Buf headers, value;
} Revision;

typedef struct History {
    KvBucket bucket;
    const char *key;
    bool is_json, has_authors;
    int64_t authors_since_ns;
    size_t count;
    Buf out;
} History;

static const char *operation_of(Slice headers) {
    const Slice operation = key_header(headers, LIT(KV_OPERATION));
    const Slice reason = key_header(headers, LIT("Nats-Marker-Reason"));

    if (slice_equal(reason, LIT("MaxAge")))
        return "expiry";
    if (slice_equal(operation, LIT(KV_PURGE)) || slice_equal(reason, LIT("Purge")))
        return "purge";
    return slice_equal(operation, LIT(KV_DELETE)) || reason.len ? "delete" : "put";
}

/* Any client can send the header while the bucket stores no authors. */
static bool is_author_verified(const History *history, const Revision *revision) {
    return history->has_authors && revision->time_ns >= history->authors_since_ns;
}

static void write_as_json(History *history, const Revision *revision, Slice own_headers) {
    const Slice headers = buf_slice(&revision->headers);
    const char *operation = operation_of(headers);
    Buf *out = &history->out;

    buf_append(out, history->count ? LIT(",{") : LIT("{"));
    json_add_u64(out, "revision", revision->number);
    json_add_time(out, "time", revision->time_ns);
    json_add_text(out, "operation", slice_of_text(operation));
    json_add_text_unless_empty(
        out, is_author_verified(history, revision) ? "author" : "unverified_author",
        key_header(headers, LIT("HW-Author")));
    json_add_text_unless_empty(out, "unknown_kind", key_unknown_kind(headers));
    json_add_text_unless_empty(out, "large_collection", key_tree_type(headers));
    json_add_true_if(out, "lease", key_is_lease(headers, &(int64_t){0}));
    key_line_add_headers(out, own_headers);
    if (strcmp(operation, "put") == 0 && !key_tree_type(headers).len)
        key_line_add_value(out, buf_slice(&revision->value));
    buf_append_char(out, '}');
}

/* Each line is indented, so that no value can pass for another revision. */
static void write_value(Buf *out, Slice value) {
    if (!utf8_is_valid(value) || slice_find(value, '\0') < value.len) {
        buf_append_lit(out, ", in base64:\n    ");
        base64_write(out, value);
        buf_append_char(out, '\n');
        return;
    }
    buf_append(out, value.len ? LIT(":\n") : LIT(", empty\n"));
    for (Slice rest = value, line; value.len && slice_cut(&rest, '\n', &line);) {
        buf_append_lit(out, "    ");
        printable_write(out, line);
        buf_append_char(out, '\n');
    }
}

static void write_as_text(History *history, const Revision *revision, Slice own_headers) {
    const Slice headers = buf_slice(&revision->headers), kind = key_unknown_kind(headers);
    const Slice author = key_header(headers, LIT("HW-Author"));
    const char *operation = operation_of(headers);
    Buf *out = &history->out;
    Slice name, value;

    buf_printf(out, "Revision %llu, %s at ", (unsigned long long)revision->number, operation);
    time_write(out, revision->time_ns);
    if (author.len) {
        buf_append_lit(out, " by ");
        printable_write(out, author);
        buf_append(out, is_author_verified(history, revision) ? LIT("") : LIT(" (unverified)"));
    }
    if (key_is_lease(headers, &(int64_t){0}))
        buf_append_lit(out, ", as a lease");
    if (kind.len) {
        buf_append_lit(out, ", of the unknown kind ");
        printable_write(out, kind);
    }
    if (key_tree_type(headers).len)
        buf_append_lit(out, ", a large collection, whose elements are not shown\n");
    else if (strcmp(operation, "put") == 0)
        write_value(out, buf_slice(&revision->value));
    else
        buf_append_char(out, '\n');
    for (size_t at = 0; header_next(own_headers, &at, &name, &value);) {
        buf_append_lit(out, "  Header ");
        printable_write(out, name);
        buf_append_lit(out, ": ");
        printable_write(out, value);
        buf_append_char(out, '\n');
    }
}

static bool write_message(History *history, const json_t *message) {
    Revision revision = {.number = (uint64_t)number_of(message, "seq")};
    Buf own_headers = {0};
    const bool is_good =
        time_parse(slice_of_text(text_of(message, "time")), &revision.time_ns) == OK &&
        base64_read(&revision.headers, slice_of_text(text_of(message, "hdrs"))) == OK &&
        base64_read(&revision.value, slice_of_text(text_of(message, "data"))) == OK;

    if (is_good) {
        key_write_own_headers(&own_headers, buf_slice(&revision.headers), false);
        (history->is_json ? write_as_json : write_as_text)(history, &revision,
                                                           buf_slice(&own_headers));
        history->count++;
    }
    buf_done(&own_headers);
    buf_done(&revision.headers);
    buf_done(&revision.value);
    return is_good || side_fail(history->bucket.side, "a value of the bucket is not understood");
}

/* It ends at the first value that is newer than the command, as a key may never stop changing. */
static bool write_revisions(History *history) {
    KvBucket *bucket = &history->bucket;

    for (json_int_t seq = 0; seq <= state_of(bucket->info, "last_seq");) {
        json_t *request = json_pack("{sIss+}", "seq", seq + 1, "next_by_subj",
                                    buf_text(&bucket->key_start), history->key);
        json_auto_t *answer =
            side_call(bucket->side, request, "STREAM.MSG.GET.%s", buf_text(&bucket->stream));
        const json_t *message = json_object_get(answer, "message");
        if (!answer)
            return bucket->side->code == CODE_NO_MESSAGE;
        if (number_of(message, "seq") <= seq)
            return side_fail(bucket->side, "the history does not advance");
        if (!write_message(history, message))
            return false;
        seq = number_of(message, "seq");
    }
    return true;
}

static bool print_history(History *history) {
    const json_t *metadata = json_object_get(history->bucket.config, "metadata");
    const Slice since = slice_of_text(text_of(metadata, "_holdwater.audit_since"));
    const char *name = history->bucket.name;
    Buf *out = &history->out;

    history->has_authors = strcmp(text_of(metadata, "holdwater.audit"), "true") == 0 &&
                           (!since.len || time_parse(since, &history->authors_since_ns) == OK);
    if (history->is_json) {
        buf_append_char(out, '{');
        json_add_text(out, "bucket", slice_of_text(name));
        json_add_text(out, "key", slice_of_text(history->key));
        buf_append_lit(out, ",\"history\":[");
    }
    if (!write_revisions(history))
        return false;
    if (history->count == 0)
        return side_fail(history->bucket.side, "%s has no value or marker of the key %s", name,
                         history->key);
    buf_append(out, history->is_json ? LIT("]}\n") : LIT(""));
    (void)fwrite(out->ptr, 1, out->len, stdout);
    if (!history->is_json && !history->has_authors &&
        !json_object_get(history->bucket.config, "mirror"))
        print_safely(stdout,
                     "This bucket stores no authors. To begin: holdwater bucket set %s "
                     "--authors on\n",
                     name);
    return true;
}

static int show_history(Side *side, const Arguments *arguments) {
    History history = {.key = arguments->words.at[1], .is_json = flag_is_given(arguments, "json")};
    const bool is_done =
        kv_bucket_open(&history.bucket, side, arguments->words.at[0]) && print_history(&history);

    kv_bucket_done(&history.bucket);
    buf_done(&history.out);
    return is_done ? EXIT_DONE : EXIT_NOT_DONE;
}

int bucket_history_run(const Arguments *arguments) {
    const Slice key = slice_of_text(arguments->words.at[1]);

    if (!utf8_is_valid(key))
        return arguments_refuse(arguments, "KEY must be UTF-8. `holdwater bucket export` has the "
                                           "present values of other keys");
    if (!subject_is_literal(key))
        return arguments_refuse(arguments,
                                "KEY must be one whole key, without wildcards or blanks");
    return bucket_run(arguments, "holdwater bucket history", show_history);
}
