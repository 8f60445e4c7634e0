#include "object/version/versions.h"

#include "base/bytes.h"
#include "proto/base64.h"
#include "stream/write/object/version_guard.h"

void version_number_write(Buf *out, uint64_t number) {
    char text[VERSION_TEXT_LEN];
    for (size_t i = VERSION_TEXT_LEN; i > 0; i--, number >>= 4)
        text[i - 1] = "0123456789abcdef"[number & 15];
    buf_append_bytes(out, text, sizeof text);
}

bool version_number_parse(Slice text, uint64_t *out_number) {
    uint64_t number = 0;
    if (text.len != VERSION_TEXT_LEN)
        return false;
    for (size_t i = 0; i < text.len; i++) {
        const int digit = hex_digit_value(text.ptr[i]);
        if (digit < 0)
            return false;
        number = number << 4 | (uint64_t)digit;
    }
    if (number > INT64_MAX)
        return false;
    *out_number = number;
    return true;
}

static Slice move_to(Arena *arena, Buf *text) {
    const Slice copy = arena_copy(arena, buf_slice(text));
    buf_done(text);
    return copy;
}

Slice version_id_text(Arena *arena, uint64_t id) {
    Buf text = {0};
    if (id <= VERSION_NULL)
        return LIT("null");
    version_number_write(&text, id);
    return move_to(arena, &text);
}

bool version_id_parse(Slice text, uint64_t *out_id) {
    uint64_t id = VERSION_NULL;
    if (!slice_equal(text, LIT("null")) && !(version_number_parse(text, &id) && id > VERSION_NULL))
        return false;
    *out_id = id;
    return true;
}

Slice version_subject(Arena *arena, Slice name, uint64_t number) {
    Buf subject = {0};
    buf_append_lit(&subject, VERSION_SUBJECT_PREFIX);
    base64_write_url(&subject, name);
    buf_append_char(&subject, '.');
    version_number_write(&subject, number);
    return move_to(arena, &subject);
}

bool version_subject_parse(Slice subject, Slice *out_name, uint64_t *out_number) {
    Slice rest = slice_from_at(subject, sizeof VERSION_SUBJECT_PREFIX - 1);
    return slice_starts_with(subject, LIT(VERSION_SUBJECT_PREFIX)) &&
           slice_cut(&rest, '.', out_name) && version_number_parse(rest, out_number);
}
