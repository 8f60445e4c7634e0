#include "admin/redis/redis_value.h"

#include <stdlib.h>

#include "base/utf8.h"
#include "proto/base64.h"
#include "proto/json.h"

static void write_item(Buf *out, Slice item) {
    if (utf8_is_valid(item)) {
        json_write_string(out, item);
        return;
    }
    buf_append_lit(out, "{\"base64\":\"");
    base64_write(out, item);
    buf_append_lit(out, "\"}");
}

/* This orders single items, or pairs by their first. */
static int compare(const void *a, const void *b) {
    return slice_compare(*(const Slice *)a, *(const Slice *)b);
}

void redis_write_list(Buf *out, Slice *items, size_t count) {
    buf_append_char(out, '[');
    for (size_t i = 0; i < count; i++) {
        if (i)
            buf_append_char(out, ',');
        write_item(out, items[i]);
    }
    buf_append_char(out, ']');
}

void redis_write_set(Buf *out, Slice *items, size_t count) {
    qsort(items, count, sizeof *items, compare);
    redis_write_list(out, items, count);
}

void redis_write_sorted_set(Buf *out, Slice *items, size_t count) {
    buf_append_char(out, '[');
    for (size_t i = 0; i + 1 < count; i += 2) {
        if (i)
            buf_append_char(out, ',');
        redis_write_list(out, items + i, 2);
    }
    buf_append_char(out, ']');
}

void redis_write_hash(Buf *out, Slice *items, size_t count) {
    qsort(items, count / 2, 2 * sizeof *items, compare);
    for (size_t i = 0; i < count; i += 2) {
        if (!utf8_is_valid(items[i])) { /* no name of a JSON object: pairs, as for a sorted set */
            redis_write_sorted_set(out, items, count);
            return;
        }
    }
    buf_append_char(out, '{');
    for (size_t i = 0; i + 1 < count; i += 2) {
        if (i)
            buf_append_char(out, ',');
        json_write_string(out, items[i]);
        buf_append_char(out, ':');
        write_item(out, items[i + 1]);
    }
    buf_append_char(out, '}');
}
