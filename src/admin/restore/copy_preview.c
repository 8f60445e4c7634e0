#include "admin/restore/copy_preview.h"

#include <string.h>

#include "admin/restore/local_time.h"
#include "admin/side.h"
#include "cli/printable.h"
#include "io/clock.h"
#include "proto/bucket.h"
#include "proto/timefmt.h"

void copy_preview_write_time(Buf *out, const char *time) {
    int64_t time_ns;

    if (time_parse(slice_of_text(time), &time_ns) == OK)
        local_time_write(out, time_ns, clock_wall_ns());
    else
        buf_append(out, slice_of_text(time));
}

bool copy_preview_is_bucket(const char *stream) {
    return bucket_is_kv_stream(slice_of_text(stream)) ||
           bucket_is_object_stream(slice_of_text(stream));
}

const char *copy_preview_noun(const char *stream) {
    return bucket_is_kv_stream(slice_of_text(stream)) ? "keys"
           : copy_preview_is_bucket(stream)           ? "objects"
                                                      : "messages";
}

static void write_count(Buf *out, json_int_t count, const char *plural) {
    buf_printf(out, "%lld %.*s", count, (int)strlen(plural) - (count == 1), plural);
}

static void write_names(Buf *out, const json_t *owner, json_int_t count) {
    const json_t *names = json_object_get(owner, "names");
    const size_t shown = json_array_size(names);

    for (size_t i = 0; i < shown; i++) {
        buf_append(out, i ? LIT(", ") : LIT(" ("));
        printable_write(out, slice_of_text(json_string_value(json_array_get(names, i))));
    }
    if (shown)
        buf_append(out, count > (json_int_t)shown ? LIT(", ...)") : LIT(")"));
}

void copy_preview_write_removal(Buf *out, const char *stream, const json_t *removal) {
    const json_int_t deletes = number_of(removal, "deletes"), purges = number_of(removal, "purges");

    if (deletes) {
        write_count(out, deletes, "deletes");
        write_names(out, removal, deletes);
    }
    if (purges) {
        buf_append(out, deletes ? LIT(" and ") : LIT(""));
        write_count(out, purges, "purges");
    }
    if (json_is_true(json_object_get(removal, "stream_deleted")))
        buf_printf(out, "%sthe deletion of the %s", deletes || purges ? ", then " : "",
                   copy_preview_is_bucket(stream) ? "bucket" : "stream");
}

static void write_contents(Buf *out, const char *stream, const json_t *contents) {
    write_count(out, number_of(contents, "count"), copy_preview_noun(stream));
    write_names(out, contents, number_of(contents, "count"));
    if (number_of(contents, "versions")) {
        buf_append_lit(out, " and ");
        write_count(out, number_of(contents, "versions"), "old versions");
    }
    if (number_of(contents, "expired"))
        buf_printf(out, ", and %lld that would expire at once", number_of(contents, "expired"));
}

static void write_others(Buf *out, const char *stream, const json_t *removals) {
    for (size_t i = 1; i < json_array_size(removals); i++) {
        const json_t *removal = json_array_get(removals, i);
        buf_append(out, i == 1 ? LIT("Earlier removals:\n  --at ") : LIT("  --at "));
        copy_preview_write_time(out, text_of(removal, "point"));
        buf_append_lit(out, ": ");
        copy_preview_write_removal(out, stream, removal);
        buf_append_char(out, '\n');
    }
}

void copy_preview_print(const char *stream, const json_t *head, const json_t *search) {
    const json_t *removals = json_object_get(search, "removals");
    Buf out = {0};

    if (search) {
        buf_append_lit(&out, "Backups up to:  ");
        copy_preview_write_time(&out, text_of(search, "end"));
        buf_append_lit(&out, "\nRemoval:        ");
        copy_preview_write_removal(&out, stream, json_array_get(removals, 0));
        buf_append_char(&out, '\n');
    }
    buf_append_lit(&out, "Point in time:  ");
    copy_preview_write_time(&out, text_of(head, "time"));
    buf_append_lit(&out, "\nIt then had:    ");
    write_contents(&out, stream, json_object_get(head, "contents"));
    buf_append_char(&out, '\n');
    write_others(&out, stream, removals);
    (void)fputs(buf_text(&out), stdout);
    (void)fflush(stdout);
    buf_done(&out);
}
