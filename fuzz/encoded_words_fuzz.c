/* Any value of metadata: decoding keeps it UTF-8 and makes it no longer, and it survives an
 * encoding. */
#include <assert.h>
#include <stddef.h>

#include "base/utf8.h"
#include "front/s3/write/encoded_words.h"
#include "proto/base64.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    Arena *arena = arena_new();
    const Slice text = slice_from(data, size), decoded = encoded_words_decode(text, arena);
    Buf word = {0};
    assert(decoded.len <= text.len);
    if (utf8_is_valid(text)) {
        assert(utf8_is_valid(decoded));
        buf_append_lit(&word, "=?UTF-8?B?");
        base64_write(&word, text);
        buf_append_lit(&word, "?=");
        assert(slice_equal(encoded_words_decode(buf_slice(&word), arena), text));
    }
    buf_done(&word);
    arena_free(arena);
    return 0;
}
