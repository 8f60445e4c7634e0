#include "admin/restore/removal_report.h"

#include "admin/restore/copy_preview.h"
#include "admin/restore/stream_rename.h"
#include "base/shell_word.h"
#include "cli/printable.h"
#include "proto/bucket.h"

enum { SHOWN_MAX = 20 };

static void write_copy_flag(Buf *out, const char *stream) {
    const Slice whole = slice_of_text(stream);
    const Slice own = bucket_is_object_stream(whole) ? bucket_of_object_stream(whole) : whole;
    StreamRename rename = {0};
    Buf name = {0};

    buf_printf(&name, "%.*s-old", SLICE_ARG(own));
    buf_append_lit(out, " --as ");
    shell_word_write(out, stream_rename_init(&rename, stream, buf_text(&name)) ? buf_slice(&name)
                                                                               : LIT("old"));
    stream_rename_done(&rename);
    buf_done(&name);
}

/* A key-value bucket that exists gets its keys back. Any other stream that does needs a copy. */
static bool write_command(Buf *out, Side *to, const char *stream, const char *point) {
    buf_append_lit(out, "holdwater restore --stream ");
    shell_word_write(out, slice_of_text(stream));
    if (bucket_is_kv_stream(slice_of_text(stream)))
        buf_append_lit(out, " --deleted");
    else if (succeeded(side_call(to, NULL, "STREAM.INFO.%s", stream)))
        write_copy_flag(out, stream);
    else if (to->code != CODE_NO_STREAM)
        return false;
    buf_printf(out, " --at %s --dry-run", point);
    return true;
}

static bool write_removal(Buf *out, Side *to, const json_t *removal) {
    const char *stream = text_of(removal, "stream");

    buf_printf(out, "\n%s: ", stream);
    copy_preview_write_removal(out, stream, removal);
    buf_append_lit(out, "\n  at ");
    copy_preview_write_time(out, text_of(removal, "last"));
    buf_append_lit(out, "\n  ");
    const bool is_written = write_command(out, to, stream, text_of(removal, "point"));
    buf_append_char(out, '\n');
    return is_written;
}

bool removal_report_print(Side *to, const char *account, const json_t *found) {
    const json_t *removals = json_object_get(found, "removals");
    const size_t count = json_array_size(removals);
    bool is_written = true;
    Buf out = {0};

    buf_printf(&out, "Account:        %s\nSearched from:  ", account);
    copy_preview_write_time(&out, text_of(found, "begin"));
    buf_append_lit(&out, "\nBackups up to:  ");
    copy_preview_write_time(&out, text_of(found, "end"));
    buf_append_char(&out, '\n');
    for (size_t i = 0; i < count && i < SHOWN_MAX && is_written; i++)
        is_written = write_removal(&out, to, json_array_get(removals, i));
    if (count > SHOWN_MAX)
        buf_printf(&out, "\nFor earlier removals, add --at %s\n",
                   text_of(json_array_get(removals, SHOWN_MAX), "last"));
    if (json_object_get(found, "unsure"))
        buf_append_lit(&out, "\nThe backups are damaged or incomplete, so removals may be missing "
                             "from this list.\n");
    else if (!count)
        buf_append_lit(&out, "\nThe backups show no deletion, purge or delete. For later ones, run "
                             "`holdwater backup --cluster` first.\n");
    if (count)
        buf_append_lit(&out, "\nOf each stream, this has the last removal and up to four large "
                             "earlier ones. --json has all.\n"
                             "Run a command with this target and login for a preview, and then "
                             "without --dry-run.\n");
    if (is_written)
        print_safely(stdout, "%s", buf_text(&out));
    buf_done(&out);
    return is_written;
}
