#include "admin/bucket/import_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

enum { READ_BYTES = 64 * 1024 };

static bool fail_to_read(ImportFile *file) {
    buf_printf(&file->why, "cannot read %s: %s", file->name, strerror(errno));
    return false;
}

bool import_file_open(ImportFile *file, const char *path, size_t line_bytes_max) {
    const bool is_standard = strcmp(path, "-") == 0;
    struct stat status;

    *file = (ImportFile){.name = is_standard ? "the input" : path,
                         .line_bytes_max = line_bytes_max,
                         .arena = arena_new()};
    file->fd = is_standard ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
    if (file->fd < 0 || fstat(file->fd, &status) != 0)
        return fail_to_read(file);
    file->begin = lseek(file->fd, 0, SEEK_CUR);
    file->can_rewind = S_ISREG(status.st_mode) && file->begin >= 0;
    return true;
}

static bool read_more(ImportFile *file) {
    ssize_t len;

    if (file->taken)
        buf_consume(&file->input, file->taken);
    file->taken = 0;
    do
        len = read(file->fd, buf_reserve(&file->input, READ_BYTES), READ_BYTES);
    while (len < 0 && errno == EINTR);
    if (len < 0)
        return fail_to_read(file);
    file->input.len += (size_t)len;
    file->is_at_end = len == 0;
    return true;
}

/* out_text->ptr is NULL at the end. getline would take any amount of memory for a line. */
static bool read_line(ImportFile *file, Slice *out_text) {
    for (size_t searched = 0;;) {
        const Slice rest = slice_from_at(buf_slice(&file->input), file->taken);
        searched += slice_find(slice_from_at(rest, searched), '\n');
        if (searched > file->line_bytes_max) {
            buf_printf(&file->why,
                       "line %" PRIu64 " of %s: it is longer than any key and value can be. Each "
                       "key needs a line of its own",
                       file->line_number + 1, file->name);
            return false;
        }
        if (searched < rest.len || file->is_at_end) {
            *out_text = rest.len ? slice_first(rest, searched) : (Slice){0};
            file->taken += searched + (searched < rest.len);
            file->line_number += rest.len > 0;
            return true;
        }
        if (!read_more(file))
            return false;
    }
}

static ImportStep refuse_open_export(ImportFile *file) {
    buf_clear(&file->why);
    buf_printf(&file->why,
               "%s is not whole: the export that begins at line %" PRIu64 " breaks off at line "
               "%" PRIu64 ". Export the bucket again",
               file->name, file->open_export, file->line_number);
    return IMPORT_FAILED;
}

static ImportStep refuse_line(ImportFile *file) {
    Buf cause = file->why;

    if (file->open_export && file->is_at_end) /* the line has no end */
        return refuse_open_export(file);
    file->why = (Buf){0};
    buf_printf(&file->why, "line %" PRIu64 " of %s: %s", file->line_number, file->name,
               buf_text(&cause));
    buf_done(&cause);
    return IMPORT_FAILED;
}

/* An export that fails at once leaves an empty file behind a shell's ">". */
static ImportStep check_end(ImportFile *file) {
    if (file->open_export)
        return refuse_open_export(file);
    if (file->has_content)
        return IMPORT_END;
    buf_printf(&file->why, "%s is empty. An export that has succeeded has two lines at least",
               file->name);
    return IMPORT_FAILED;
}

ImportStep import_file_next(ImportFile *file, KeyLine *out_line) {
    for (Slice text; read_line(file, &text);) {
        if (!text.ptr)
            return check_end(file);
        arena_reset(file->arena);
        if (!key_line_parse(text, file->arena, out_line, &file->why))
            return refuse_line(file);
        file->has_content |= out_line->kind != LINE_BLANK;
        if (out_line->kind == LINE_KEY)
            return IMPORT_KEY;
        if (out_line->kind == LINE_BEGIN && file->open_export)
            return refuse_open_export(file);
        if (out_line->kind != LINE_BLANK)
            file->open_export = out_line->kind == LINE_BEGIN ? file->line_number : 0;
        file->left_out += out_line->left_out;
    }
    return IMPORT_FAILED;
}

bool import_file_rewind(ImportFile *file) {
    buf_clear(&file->input);
    file->taken = 0;
    file->line_number = file->left_out = file->open_export = 0;
    file->is_at_end = file->has_content = false;
    return lseek(file->fd, file->begin, SEEK_SET) >= 0 || fail_to_read(file);
}

void import_file_close(ImportFile *file) {
    if (file->fd > STDIN_FILENO)
        (void)close(file->fd);
    buf_done(&file->why);
    buf_done(&file->input);
    arena_free(file->arena);
}
