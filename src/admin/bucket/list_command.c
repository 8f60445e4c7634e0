/* holdwater bucket list: says what fills each bucket of an account. */
#include "admin/bucket/bucket_access.h"
#include "admin/bucket/bucket_usage.h"
#include "admin/bucket/data_commands.h"
#include "admin/terminal.h"
#include "base/sort.h"
#include "base/vec.h"
#include "cli/printable.h"
#include "proto/bucket.h"

static const char *const TITLES[] = {"BUCKET",       "KIND",         "SIZE",    "LIMIT", "CURRENT",
                                     "OLD VERSIONS", "OPEN UPLOADS", "MARKERS", "OTHER"};
enum { COLUMNS = sizeof TITLES / sizeof TITLES[0] };

/* Their names in JSON. */
static const char *const SHARE_NAMES[SHARES] = {"current", "old_versions", "open_uploads",
                                                "markers", "unknown",      "pages"};

/* ---- asking ---- */

static Slice bucket_of(Slice stream) {
    return slice_from_at(stream, slice_find(stream, '_') + 1);
}

static int by_bucket(const void *a, const void *b) {
    const Slice x = slice_of_text(*(const char *const *)a);
    const Slice y = slice_of_text(*(const char *const *)b);
    const int order = slice_compare(bucket_of(x), bucket_of(y));

    return order ? order : slice_compare(x, y);
}

static void set_number(json_t *object, const char *name, uint64_t number) {
    json_object_set_new(object, name, json_integer((json_int_t)number));
}

/* NULL: the bucket has been deleted meanwhile. */
static json_t *describe(Side *side, const char *stream) {
    const Slice name = slice_of_text(stream);
    json_auto_t *info = side_call(side, NULL, "STREAM.INFO.%s", stream);
    const json_int_t max_bytes = number_of(json_object_get(info, "config"), "max_bytes");
    const json_t *metadata = json_object_get(json_object_get(info, "config"), "metadata");
    BucketUsage usage;
    const bool is_read = info && bucket_usage_read(side, info, &usage);

    if (!is_read && side->code == CODE_NO_STREAM)
        return NULL;
    json_t *bucket = json_pack("{ssss}", "name", bucket_of(name).ptr, "kind",
                               bucket_is_kv_stream(name) ? "key-value" : "object");
    if (!is_read) {
        json_object_set_new(bucket, "error", json_string(buf_text(side->error)));
        return bucket;
    }
    set_number(bucket, "bytes", (uint64_t)state_of(info, "bytes"));
    if (max_bytes > 0)
        set_number(bucket, "max_bytes", (uint64_t)max_bytes);
    if (strcmp(text_of(metadata, "holdwater.backup"), "false") == 0)
        json_object_set_new(bucket, "backup", json_false());
    for (Share share = 0; share < SHARES; share++)
        json_object_set_new(bucket, SHARE_NAMES[share],
                            json_pack("{sIsI}", "count", (json_int_t)usage.counts[share], "bytes",
                                      (json_int_t)usage.bytes[share]));
    set_number(bucket, "other_bytes", usage.other_bytes);
    return bucket;
}

/* wanted: NULL for all. */
static json_t *describe_all(Side *side, const char *wanted) {
    json_auto_t *names = side_list(side, "streams", "STREAM.NAMES", "");
    VEC(const char *) streams = {0};

    if (!names)
        return NULL;
    for (size_t i = 0; i < json_array_size(names); i++) {
        const Slice stream = slice_of_text(json_string_value(json_array_get(names, i)));
        if ((bucket_is_kv_stream(stream) || bucket_is_object_stream(stream)) &&
            (!wanted || bucket_is_named(stream, slice_of_text(wanted))))
            vec_push(&streams, stream.ptr);
    }
    sort_vec(&streams, by_bucket);
    json_auto_t *buckets = json_array();
    for (size_t i = 0; i < streams.len; i++)
        (void)json_array_append_new(buckets, describe(side, streams.at[i]));
    vec_done(&streams);
    if (!wanted || json_array_size(buckets))
        return json_incref(buckets);
    side_fail(side, "the account of this login has no bucket %s", wanted);
    return NULL;
}

/* ---- printing ---- */

static void write_share(Buf *out, const json_t *share) {
    buf_append_i64(out, number_of(share, "count"));
    if (number_of(share, "count") == 0)
        return;
    buf_append_lit(out, " (");
    terminal_write_bytes(out, number_of(share, "bytes"));
    buf_append_char(out, ')');
}

/* bucket: NULL for the titles. */
static void write_cells(Buf cells[COLUMNS], const json_t *bucket) {
    const bool is_unread = bucket && !json_object_get(bucket, "bytes");
    Buf *cell = cells;

    for (size_t i = 0; i < COLUMNS; i++) {
        buf_clear(&cells[i]);
        buf_append(&cells[i], slice_of_text(!bucket ? TITLES[i] : is_unread && i > 1 ? "?" : ""));
    }
    if (!bucket)
        return;
    printable_write(cell++, slice_of_text(text_of(bucket, "name")));
    buf_append(cell++, slice_of_text(text_of(bucket, "kind")));
    if (is_unread)
        return;
    terminal_write_bytes(cell++, number_of(bucket, "bytes"));
    if (json_object_get(bucket, "max_bytes"))
        terminal_write_bytes(cell++, number_of(bucket, "max_bytes"));
    else
        buf_append(cell++, LIT("none"));
    for (Share share = 0; share < SHARE_UNKNOWN; share++)
        write_share(cell++, json_object_get(bucket, SHARE_NAMES[share]));
    terminal_write_bytes(cell, number_of(bucket, "other_bytes"));
}

static void print_table(const json_t *buckets) {
    Buf cells[COLUMNS] = {0};
    size_t widths[COLUMNS] = {0};

    for (size_t row = 0; row <= json_array_size(buckets); row++) {
        write_cells(cells, json_array_get(buckets, row));
        for (size_t i = 0; i + 1 < COLUMNS; i++)
            widths[i] = cells[i].len > widths[i] ? cells[i].len : widths[i];
    }
    for (size_t row = 0; row <= json_array_size(buckets); row++) {
        write_cells(cells, row ? json_array_get(buckets, row - 1) : NULL);
        for (size_t i = 0; i < COLUMNS; i++)
            printf("%-*s%s", (int)widths[i], buf_text(&cells[i]), i + 1 < COLUMNS ? "  " : "\n");
    }
    for (size_t i = 0; i < COLUMNS; i++)
        buf_done(&cells[i]);
}

static void print_remarks(const json_t *bucket) {
    const json_t *unknown = json_object_get(bucket, SHARE_NAMES[SHARE_UNKNOWN]);
    const json_t *pages = json_object_get(bucket, SHARE_NAMES[SHARE_PAGES]);
    Buf share = {0};

    if (!unknown)
        print_safely(stdout, "%s could not be read: %s\n", text_of(bucket, "name"),
                     text_of(bucket, "error"));
    if (json_is_false(json_object_get(bucket, "backup")))
        print_safely(stdout, "%s has its backups off: a restore brings it back empty\n",
                     text_of(bucket, "name"));
    write_share(&share, pages);
    if (number_of(pages, "count"))
        print_safely(stdout,
                     "%s also has pages, with the elements of large Redis collections: %s\n",
                     text_of(bucket, "name"), buf_text(&share));
    buf_clear(&share);
    write_share(&share, unknown);
    if (number_of(unknown, "count"))
        print_safely(stdout,
                     "%s also has entries that are damaged, or of a kind that this version does "
                     "not know: %s\n",
                     text_of(bucket, "name"), buf_text(&share));
    buf_done(&share);
}

static int list_buckets(Side *side, const Arguments *arguments) {
    json_auto_t *buckets = describe_all(side, arguments->words.len ? arguments->words.at[0] : NULL);
    const bool is_json = flag_is_given(arguments, "json");
    int code = EXIT_DONE;

    if (!buckets)
        return EXIT_NOT_DONE;
    if (is_json) {
        json_auto_t *result = json_pack("{sO}", "buckets", buckets);
        (void)json_dumpf(result, stdout, JSON_COMPACT);
        (void)putchar('\n');
    } else if (json_array_size(buckets)) {
        print_table(buckets);
    } else {
        puts("This login sees no buckets.");
    }
    for (size_t i = 0; i < json_array_size(buckets); i++) {
        if (!is_json)
            print_remarks(json_array_get(buckets, i));
        if (!json_object_get(json_array_get(buckets, i), "bytes"))
            code = EXIT_PARTLY_DONE;
    }
    return code;
}

int bucket_list_run(const Arguments *arguments) {
    return bucket_run(arguments, "holdwater bucket list", list_buckets);
}
