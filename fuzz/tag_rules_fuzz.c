/* Any x-amz-tagging header: its tags are UTF-8, and valid ones mean the same when encoded again. */
#include <assert.h>
#include <stddef.h>

#include "base/utf8.h"
#include "front/s3/write/tag_rules.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void encode(Buf *out, Slice text, char end) {
    for (size_t i = 0; i < text.len; i++)
        buf_printf(out, "%%%02X", (uint8_t)text.ptr[i]);
    buf_append_char(out, end);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    Arena *arena = arena_new();
    ObjectPairs tags = {0}, again = {0};
    Buf text = {0};
    if (tags_parse_header(slice_from(data, size), arena, &tags) &&
        !tags_check(tags, S3_OBJECT_TAGS_MAX)) {
        for (size_t i = 0; i < tags.len; i++) {
            encode(&text, tags.at[i].name, '=');
            encode(&text, tags.at[i].value, '&');
        }
        assert(tags_parse_header(buf_slice(&text), arena, &again) && again.len == tags.len);
    }
    for (size_t i = 0; i < tags.len; i++)
        assert(utf8_is_valid(tags.at[i].name) && utf8_is_valid(tags.at[i].value));
    for (size_t i = 0; i < again.len; i++)
        assert(slice_equal(again.at[i].name, tags.at[i].name) &&
               slice_equal(again.at[i].value, tags.at[i].value));
    buf_done(&text);
    arena_free(arena);
    return 0;
}
