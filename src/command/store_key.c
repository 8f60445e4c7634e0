#include "command/store_key.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "cli/printable.h"
#include "io/disk.h"
#include "proto/conf_clean.h"

enum { FILE_BYTES_MAX = 64 * 1024, INIT_KEY_DIGITS = 64 };

#define BYTE_ORDER_MARK "\xEF\xBB\xBF"

static bool is_made_by_init(Slice key) {
    size_t digits = 0;

    while (digits < key.len && memchr("0123456789abcdef", key.ptr[digits], 16))
        digits++;
    return digits == key.len && digits == INIT_KEY_DIGITS;
}

/* From the first line that has more than blanks to the last such line, without its end. */
static Slice without_blank_lines(Slice text) {
    const Slice core = slice_trim(text);
    const char *begin = core.ptr, *end = core.ptr + core.len;

    if (core.len == 0)
        return core;
    while (begin > text.ptr && begin[-1] != '\n')
        begin--;
    while (end < text.ptr + text.len && *end != '\n' && *end != '\r')
        end++;
    return slice_from(begin, (size_t)(end - begin));
}

Slice store_key_parse(Slice text, const char *path, Arena *arena) {
    Buf error = {0};
    Slice clean;
    const bool is_decoded = conf_clean(arena, text, &clean, &error) == OK;

    buf_done(&error);
    if (is_decoded && is_made_by_init(slice_trim(clean)))
        return slice_trim(clean);
    if (is_decoded && slice_find(text, '\0') < text.len && slice_find(clean, '\0') == clean.len)
        text = clean; /* it was UTF-16 */
    else if (slice_starts_with(text, LIT(BYTE_ORDER_MARK)))
        text = slice_from_at(text, strlen(BYTE_ORDER_MARK));
    const Slice key = without_blank_lines(text), core = slice_trim(key);
    if (core.len < key.len)
        print_safely(stderr,
                     "warning: the key in %s %s with a blank, which counts as a part of it\n", path,
                     core.ptr > key.ptr ? "begins" : "ends");
    return key;
}

Status store_key_read(const char *path, char **out_key) {
    const char *variable = getenv("HOLDWATER_KEY");
    char *text;
    size_t len;

    *out_key = NULL;
    if (path == NULL) {
        *out_key = variable && variable[0] ? mem_copy(variable, strlen(variable)) : NULL;
        return OK;
    }
    const Status status = disk_read_file(path, FILE_BYTES_MAX, &text, &len);
    if (status != OK)
        return status;
    Arena *arena = arena_new_small();
    const Slice key = store_key_parse(slice_from(text, len), path, arena);
    *out_key = key.len ? slice_to_text(key) : NULL;
    arena_free(arena);
    mem_free(text);
    return *out_key ? OK : ERR_SYNTAX;
}
