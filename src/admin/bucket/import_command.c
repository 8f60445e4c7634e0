/* holdwater bucket import: puts the keys of JSON lines into a key-value bucket. */
#include <inttypes.h>
#include <unistd.h>

#include "admin/bucket/data_commands.h"
#include "admin/bucket/import_file.h"
#include "admin/bucket/key_headers.h"
#include "admin/bucket/key_puts.h"
#include "admin/bucket/progress.h"
#include "cli/printable.h"
#include "io/clock.h"
#include "proto/redis/typed_value.h"
#include "proto/subject.h"

enum {
    /* The server closes a connection over a longer line, unless max_control_line is raised. */
    CONTROL_LINE_BYTES = 4096,
    CONTROL_LINE_RESERVE_BYTES = 96,
    ESCAPE_BYTES = 6,         /* JSON writes a byte as "\u0001" at worst */
    EXPIRY_HEADERS_BYTES = 52 /* an empty block, the longest TTL and a rollup */
};

constexpr size_t KEY_SHOWN_BYTES = 60;

/* What is counted for the report. */
typedef enum Note {
    NOTE_OUTSIDE,
    NOTE_EXPIRED,
    NOTE_LEASE,
    NOTE_EARLIER,
    NOTE_LATER,
    NOTE_ODD_NAME,
    NOTES,
} Note;

static const char *const NOTE_TEXTS[NOTES] = {
    "Skipped, as they lack the prefix",
    "Skipped, as they have expired",
    "Skipped, as they are leases, which only their holders can take",
    "Keys that expire earlier than their lines say, by the bucket's TTL",
    "Keys that expire later than their lines say, by the marker TTL of a bucket with history",
    ("Keys that NATS clients refuse and Redis clients do not find, as they have other characters "
     "than letters, digits and -/_=."),
};

typedef struct Tally {
    uint64_t keys, bytes;
    uint64_t counts[NOTES], first_lines[NOTES];
} Tally;

typedef struct Import {
    KvBucket bucket;
    ImportFile file;
    KeyPuts puts;
    Progress progress;
    Tally tally;
    Slice prefix;
    bool ignores_expiry, has_redis_keys, allows_ttl, is_bad_input;
    int64_t max_age_ns, ttl_min_ns;
    size_t message_bytes_max;
    Buf key, headers; /* of the current line */
} Import;

/* ---- one line ---- */

static void note(Import *import, Note which) {
    if (import->tally.counts[which]++ == 0)
        import->tally.first_lines[which] = import->file.line_number;
}

/* False: the line is skipped. Otherwise its expiry becomes the one that the put must set. */
static bool select_line(Import *import, KeyLine *line) {
    if (import->ignores_expiry || (line->expires_ns == EXPIRES_NEVER && !import->max_age_ns))
        line->expires_ns = 0;
    if (key_header(line->headers, REDIS_EXPIRES_HEADER).len) {
        buf_clear(&import->headers);
        key_write_own_headers(&import->headers, line->headers,
                              !import->ignores_expiry &&
                                  key_has_exact_expiry(line->headers, line->expires_ns));
        line->headers = buf_slice(&import->headers);
    }
    const bool expires = line->expires_ns && line->expires_ns != EXPIRES_NEVER;
    const int64_t left_ns = expires ? line->expires_ns - clock_wall_ns() : 0;
    const Note skip = !slice_starts_with(line->key, import->prefix) ? NOTE_OUTSIDE
                      : line->is_lease                              ? NOTE_LEASE
                      : expires && left_ns <= 0                     ? NOTE_EXPIRED
                                                                    : NOTES;
    if (skip != NOTES) {
        note(import, skip);
        return false;
    }
    if (expires && import->max_age_ns && left_ns > import->max_age_ns)
        note(import, NOTE_EARLIER);
    if (expires && left_ns < import->ttl_min_ns)
        note(import, NOTE_LATER);
    return true;
}

/* NATS clients accept exactly the keys that stand for a Redis key. */
static bool is_key_of_clients(Import *import, Slice key) {
    buf_clear(&import->key);
    return redis_key_decode(&import->key, key);
}

static void write_odd_name(Buf *out, Slice key) {
    const char *more = key.len > KEY_SHOWN_BYTES ? "..." : "";

    buf_printf(out,
               "neither NATS nor Redis clients would find the key \"%.*s%s\", as it %s. If that is "
               "its name in Redis, add --redis-keys or write it as \"",
               SLICE_ARG(slice_first(key, KEY_SHOWN_BYTES)), more,
               subject_is_literal(key)
                   ? "has a character other than letters, digits and \"-/_=.\""
                   : "is empty, or has a blank, a wildcard, or a dot at an end or beside another");
    redis_key_encode(out, slice_first(key, KEY_SHOWN_BYTES));
    buf_printf(out, "%s\"", more);
}

/* Gives the line the key that it has in the bucket, or appends why it has none. An export may have
 * any subject that a plain publish has stored. */
static void choose_key(Import *import, KeyLine *line, Buf *why) {
    if (import->has_redis_keys && import->file.open_export) {
        buf_append_lit(why,
                       "an export has its keys as the bucket has them: leave out --redis-keys");
    } else if (import->has_redis_keys) {
        buf_clear(&import->key);
        redis_key_encode(&import->key, line->key);
        line->key = buf_slice(&import->key);
    } else if (!is_key_of_clients(import, line->key)) {
        if (import->file.open_export && subject_is_literal(line->key) &&
            slice_find(line->key, '\0') == line->key.len)
            note(import, NOTE_ODD_NAME);
        else
            write_odd_name(why, line->key);
    }
}

/* Appends why the bucket would refuse the line or no client could read it, or nothing. */
static void write_obstacle(const Import *import, const KeyLine *line, Buf *why) {
    const size_t key_bytes_max =
        CONTROL_LINE_BYTES - CONTROL_LINE_RESERVE_BYTES - import->bucket.key_start.len;
    const size_t bytes =
        line->value.len + line->headers.len + (line->expires_ns ? EXPIRY_HEADERS_BYTES : 0);
    const char *name = import->bucket.name,
               *fault = typed_value_find_fault(line->headers, line->value);

    if (line->key.len > key_bytes_max)
        buf_printf(why, "the key is longer than %zu bytes", key_bytes_max);
    else if (bytes > import->message_bytes_max)
        buf_printf(why, "the value has %zu bytes with its headers, and %s takes %zu at most", bytes,
                   name, import->message_bytes_max);
    else if (fault)
        buf_append(why, slice_of_text(fault));
    else if (line->expires_ns && !import->allows_ttl)
        buf_printf(why,
                   "the key has an expiry, and %s allows none for single keys. Allow them with "
                   "\"nats kv edit %s --marker-ttl 1m\", or add --ignore-expiry",
                   name, name);
}

/* False: the line cannot be imported, and the side's error says why. */
static bool prepare_line(Import *import, KeyLine *line) {
    Buf why = {0};

    choose_key(import, line, &why);
    if (!why.len)
        write_obstacle(import, line, &why);
    if (!why.len)
        return true;
    side_fail(import->bucket.side, "line %" PRIu64 " of %s: %s", import->file.line_number,
              import->file.name, buf_text(&why));
    buf_done(&why);
    return false;
}

/* ---- the file ---- */

static bool fail_by_file(Import *import) {
    return side_fail(import->bucket.side, "%s", buf_text(&import->file.why));
}

static bool read_all(Import *import, bool is_writing) {
    const Slice start = buf_slice(&import->bucket.key_start);
    ImportStep step;
    KeyLine line;

    progress_clear(&import->progress);
    import->progress = progress_begin(is_writing ? "Imported" : "Checked", "keys",
                                      import->tally.keys); /* as the check has counted them */
    import->tally = (Tally){0};
    while ((step = import_file_next(&import->file, &line)) == IMPORT_KEY) {
        progress_show(&import->progress, is_writing ? import->puts.done : import->tally.keys);
        if (!select_line(import, &line))
            continue;
        import->is_bad_input = !prepare_line(import, &line);
        if (import->is_bad_input ||
            (is_writing && !key_puts_add(&import->puts, &line, import->file.line_number)))
            return false;
        import->tally.keys++;
        import->tally.bytes += start.len + bucket_message_bytes(import->bucket.config, line.key,
                                                                line.headers, line.value);
    }
    import->is_bad_input = step == IMPORT_FAILED;
    return step == IMPORT_END || fail_by_file(import);
}

static bool check_all(Import *import) {
    if (read_all(import, false) && (import_file_rewind(&import->file) || fail_by_file(import)))
        return true;
    buf_append_lit(import->bucket.side->error, "\nNothing was imported.");
    return false;
}

/* The lines before a bad one are stored, so that the report can say which are. */
static bool write_all(Import *import) {
    Side *side = import->bucket.side;
    Buf cause = {0};

    if (read_all(import, true) && key_puts_flush(&import->puts))
        return true;
    buf_append(&cause, buf_slice(side->error));
    if (import->is_bad_input && import->tally.keys == 0)
        buf_append_lit(side->error, "\nNothing was imported.");
    else if (import->is_bad_input && key_puts_flush(&import->puts))
        side_fail(side, "%s\nOnly the %" PRIu64 " key%s before that %s imported.", buf_text(&cause),
                  import->puts.done, plural_of(import->puts.done),
                  import->puts.done == 1 ? "was" : "were");
    else
        side_fail(side,
                  "%s\nThe import stopped after at least %" PRIu64 " key%s. It can be repeated.",
                  buf_text(&cause), import->puts.done, plural_of(import->puts.done));
    buf_done(&cause);
    return false;
}

/* ---- the command ---- */

static bool has_evicted_own_keys(const Import *import) {
    const json_t *config = import->bucket.config;
    const json_int_t max_bytes = number_of(config, "max_bytes");
    const json_int_t max_msgs = number_of(config, "max_msgs");

    return strcmp(text_of(config, "discard"), "old") == 0 &&
           ((max_bytes > 0 && import->tally.bytes > (uint64_t)max_bytes) ||
            (max_msgs > 0 && import->tally.keys > (uint64_t)max_msgs));
}

static int report(const Import *import) {
    const Tally *tally = &import->tally;
    const bool has_evicted = has_evicted_own_keys(import);

    print_safely(stdout, "Imported %" PRIu64 " key%s into %s.\n", import->puts.done,
                 plural_of(import->puts.done), import->bucket.name);
    if (import->puts.unchanged)
        printf("Keys that it had already, and that got no new revision: %" PRIu64 ".\n",
               import->puts.unchanged);
    for (Note which = 0; which < NOTES; which++)
        if (tally->counts[which])
            printf("%s: %" PRIu64 ", first in line %" PRIu64 ".\n", NOTE_TEXTS[which],
                   tally->counts[which], tally->first_lines[which]);
    if (import->file.left_out)
        printf("Entries that the export had left out: %" PRIu64 ".\n", import->file.left_out);
    if (has_evicted)
        puts("The keys exceed the bucket's limit, so it has evicted the first of them.");
    return import->file.left_out || has_evicted ? EXIT_PARTLY_DONE : EXIT_DONE;
}

static bool adopt_config(Import *import) {
    const json_t *config = import->bucket.config;
    const json_int_t own_max = number_of(config, "max_msg_size");
    const int64_t max_payload = natsConnection_GetMaxPayload(import->bucket.side->connection);

    import->message_bytes_max =
        (size_t)(own_max > 0 && own_max < max_payload ? own_max : max_payload);
    import->allows_ttl = json_is_true(json_object_get(config, "allow_msg_ttl"));
    import->max_age_ns = number_of(config, "max_age");
    if (number_of(config, "max_msgs_per_subject") != 1)
        import->ttl_min_ns = number_of(config, "subject_delete_marker_ttl");
    return !json_object_get(config, "mirror") ||
           side_fail(import->bucket.side, "%s is a mirror: import into its origin",
                     import->bucket.name);
}

static int import_from(Import *import, const char *path) {
    const size_t max_payload =
        (size_t)natsConnection_GetMaxPayload(import->bucket.side->connection);
    const bool is_done =
        (import_file_open(&import->file, path, ESCAPE_BYTES * (max_payload + CONTROL_LINE_BYTES)) ||
         fail_by_file(import)) &&
        (!import->file.can_rewind || check_all(import)) &&
        key_puts_init(&import->puts, &import->bucket) && write_all(import);

    progress_clear(&import->progress);
    const int code = is_done ? report(import) : EXIT_NOT_DONE;
    key_puts_done(&import->puts);
    import_file_close(&import->file);
    return code;
}

static int import_bucket(Side *side, const Arguments *arguments) {
    Import import = {.prefix = flag_slice(arguments, "prefix"),
                     .ignores_expiry = flag_is_given(arguments, "ignore-expiry"),
                     .has_redis_keys = flag_is_given(arguments, "redis-keys")};
    const char *name = arguments->words.at[0];
    int code = EXIT_NOT_DONE;

    if (kv_bucket_open(&import.bucket, side, name) && adopt_config(&import))
        code = import_from(&import, arguments->words.len > 1 ? arguments->words.at[1] : "-");
    else if (side->code == CODE_NO_STREAM)
        buf_printf(side->error, ". Create it first: nats kv add %s", name);
    kv_bucket_done(&import.bucket);
    buf_done(&import.key);
    buf_done(&import.headers);
    return code;
}

int bucket_import_run(const Arguments *arguments) {
    if (!bucket_check_prefix(arguments))
        return EXIT_USAGE;
    if (arguments->words.len == 1 && isatty(STDIN_FILENO))
        return arguments_refuse(arguments, "give FILE, or pipe the lines in");
    return bucket_run(arguments, "holdwater bucket import", import_bucket);
}
