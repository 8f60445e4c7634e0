#include "front/s3/write/encoded_words.h"

#include "base/ascii.h"
#include "base/bytes.h"
#include "base/utf8.h"
#include "proto/base64.h"

static bool read_quoted(Buf *out, Slice text) {
    for (size_t i = 0; i < text.len; i++) {
        if (text.ptr[i] != '=') {
            buf_append_char(out, (char)(text.ptr[i] == '_' ? ' ' : text.ptr[i]));
            continue;
        }
        if (i + 2 >= text.len)
            return false;
        const int high = hex_digit_value(text.ptr[i + 1]), low = hex_digit_value(text.ptr[i + 2]);
        if (high < 0 || low < 0)
            return false;
        buf_append_char(out, (char)(high << 4 | low));
        i += 2;
    }
    return true;
}

/* Replaces the content of out. False: it is no encoded word. */
static bool read_word(Buf *out, Slice word) {
    const size_t start_len = LIT("=?UTF-8?B?").len;
    const Slice start = slice_first(word, start_len), rest = slice_from_at(word, start_len);
    if (!slice_ends_with(rest, LIT("?=")))
        return false;
    const Slice digits = slice_first(rest, rest.len - 2);
    buf_clear(out);
    const bool is_read =
        slice_equal_ignoring_case(start, LIT("=?UTF-8?B?"))
            ? base64_read(out, digits) == OK
            : slice_equal_ignoring_case(start, LIT("=?UTF-8?Q?")) && read_quoted(out, digits);
    return is_read && utf8_is_valid(buf_slice(out));
}

static Slice cut_run(Slice *text, bool of_blanks) {
    size_t len = 0;
    while (len < text->len && ascii_is_blank(text->ptr[len]) == of_blanks)
        len++;
    const Slice run = slice_first(*text, len);
    *text = slice_from_at(*text, len);
    return run;
}

Slice encoded_words_decode(Slice text, Arena *arena) {
    if (slice_find_slice(text, LIT("=?")) == text.len)
        return text;
    Buf out = {0}, decoded = {0};
    for (bool was_encoded = false; text.len > 0;) {
        const Slice blanks = cut_run(&text, true), word = cut_run(&text, false);
        const bool is_encoded = read_word(&decoded, word);
        if (!was_encoded || !is_encoded) /* between two such words, blanks only separate them */
            buf_append(&out, blanks);
        buf_append(&out, is_encoded ? buf_slice(&decoded) : word);
        was_encoded = is_encoded;
    }
    const Slice result = arena_copy(arena, buf_slice(&out));
    buf_done(&out);
    buf_done(&decoded);
    return result;
}
