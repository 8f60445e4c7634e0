/* holdwater bucket export: writes the keys of a key-value bucket as JSON lines. */
#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

#include "admin/bucket/bucket_access.h"
#include "admin/bucket/data_commands.h"
#include "admin/bucket/export_file.h"
#include "admin/bucket/key_headers.h"
#include "admin/bucket/key_line.h"
#include "admin/bucket/key_walk.h"
#include "admin/bucket/progress.h"
#include "cli/printable.h"
#include "io/clock.h"
#include "proto/redis/typed_value.h"

enum {
    WRITE_BYTES = 64 * 1024,
    LEFT_OUT_NAMED_MAX = 100, /* further ones are only counted */
};

typedef struct Export {
    KvBucket bucket;
    const char *path;
    ExportFile file;
    Progress progress;
    bool has_bucket_ttl, is_on_terminal;
    Buf lines, headers, why;
    uint64_t keys, left_out;
} Export;

static bool fail_to_write(Export *export) {
    return side_fail(export->bucket.side, "cannot write %s: %s",
                     export->path ? export->path : "the output", strerror(errno));
}

static bool write_lines(Export *export) {
    if (!export_file_write(&export->file, buf_slice(&export->lines)))
        return fail_to_write(export);
    buf_clear(&export->lines);
    if (!export->is_on_terminal)
        progress_show(&export->progress, export->keys);
    return true;
}

/* Appends why a line cannot hold the entry, or nothing. */
static void write_obstacle(Buf *out, const KeyEntry *entry, bool is_key, Slice own_headers) {
    const Slice kind = key_unknown_kind(entry->headers), tree = key_tree_type(entry->headers);

    if (!is_key)
        buf_append_lit(out, "it is in the bucket's stream, but is no key");
    else if (entry->is_damaged)
        buf_append_lit(out, "its value is damaged");
    else if (entry->is_garbled)
        buf_append_lit(out, "its name is not UTF-8, which servers before 0.7.0 cannot list");
    else if (kind.len)
        buf_printf(out, "this version does not know its kind, %.*s", SLICE_ARG(kind));
    else if (tree.len)
        buf_printf(out, "it is a large %.*s, which no line can hold. Backups keep it",
                   SLICE_ARG(tree));
    else if (typed_value_find_fault(own_headers, entry->value))
        buf_append_lit(
            out, "its value is not what its header HW-Type says, so an import would refuse it");
    else if (!key_line_takes_headers(own_headers))
        buf_append_lit(out, "one of its headers is not plain text");
}

static bool export_entry(void *cookie, const KeyEntry *entry) {
    Export *export = cookie;
    const Slice start = buf_slice(&export->bucket.key_start);
    const bool is_key = slice_starts_with(entry->subject, start);
    KeyLine line = {LINE_KEY, slice_from_at(entry->subject, is_key ? start.len : 0), entry->value};
    const bool is_exact = key_has_exact_expiry(entry->headers, entry->expires_ns);

    if (key_subject_is_page(entry->subject)) /* Its key is named. */
        return true;
    buf_clear(&export->headers);
    key_write_own_headers(&export->headers, entry->headers, is_exact);
    line.headers = buf_slice(&export->headers);
    buf_clear(&export->why);
    write_obstacle(&export->why, entry, is_key, line.headers);
    if (export->why.len) {
        progress_clear(&export->progress);
        if (export->left_out++ < LEFT_OUT_NAMED_MAX)
            print_safely(stderr, "Left out %.*s: %s.\n", SLICE_ARG(line.key),
                         buf_text(&export->why));
        return true;
    }
    line.expires_ns = is_exact && entry->expires_ns ? key_expires_ms(entry->headers) * NS_PER_MS
                                                    : entry->expires_ns;
    line.is_lease = key_is_lease(entry->headers, &line.expires_ns);
    if (!line.expires_ns && !line.is_lease && export->has_bucket_ttl)
        line.expires_ns = EXPIRES_NEVER;
    key_line_write(&export->lines, &line);
    export->keys++;
    return export->lines.len < WRITE_BYTES || write_lines(export);
}

static bool export_keys(Export *export, Slice prefix) {
    KvBucket *bucket = &export->bucket;
    Buf start = {0};

    if (prefix.len) /* without one, the walk also finds what is no key */
        buf_printf(&start, "%s%.*s", buf_text(&bucket->key_start), SLICE_ARG(prefix));
    KeyWalk walk = {.side = bucket->side,
                    .stream = buf_text(&bucket->stream),
                    .prefix = buf_slice(&start),
                    .wants_values = true,
                    .visit = export_entry,
                    .cookie = export};
    key_line_write_begin(&export->lines, slice_of_text(bucket->name), prefix, clock_wall_ns());
    const bool is_whole = key_walk_all(&walk);
    buf_done(&start);
    if (!is_whole)
        return false;
    key_line_write_end(&export->lines, export->keys, export->left_out);
    return write_lines(export) && (export_file_finish(&export->file) || fail_to_write(export));
}

static int export_to_file(Export *export, Slice prefix) {
    export->has_bucket_ttl = number_of(export->bucket.config, "max_age") > 0;
    export->progress = progress_begin("Exported", "keys", 0);
    bool is_done = export_file_open(&export->file, export->path) || fail_to_write(export);
    export->is_on_terminal = isatty(export->file.fd);
    is_done = is_done && export_keys(export, prefix);
    export_file_close(&export->file);
    progress_clear(&export->progress);
    if (!is_done) {
        buf_append_lit(export->bucket.side->error, ". The export has failed");
        return EXIT_NOT_DONE;
    }
    print_safely(stderr, "Exported %" PRIu64 " key%s of %s%s%.*s.\n", export->keys,
                 plural_of(export->keys), export->bucket.name,
                 prefix.len ? " with the prefix " : "", SLICE_ARG(prefix));
    if (export->left_out)
        print_safely(stderr, "Entries that were left out: %" PRIu64 ".\n", export->left_out);
    return export->left_out ? EXIT_PARTLY_DONE : EXIT_DONE;
}

static int export_bucket(Side *side, const Arguments *arguments) {
    Export export = {.path = arguments->words.len > 1 ? arguments->words.at[1] : NULL};
    const int code = kv_bucket_open(&export.bucket, side, arguments->words.at[0])
                         ? export_to_file(&export, flag_slice(arguments, "prefix"))
                         : EXIT_NOT_DONE;

    kv_bucket_done(&export.bucket);
    buf_done(&export.lines);
    buf_done(&export.headers);
    buf_done(&export.why);
    return code;
}

int bucket_export_run(const Arguments *arguments) {
    if (!bucket_check_prefix(arguments))
        return EXIT_USAGE;
    return bucket_run(arguments, "holdwater bucket export", export_bucket);
}
