#include "proto/json_subject.h"

#include "base/utf8.h"
#include "proto/json.h"
#include "proto/json_members.h"

#define REPLACEMENT LIT("\xef\xbf\xbd")

enum { DIGITS = 2 };

/* 16: no upper-case hex digit. */
static unsigned digit_value(char digit) {
    return (unsigned)slice_find(LIT("0123456789ABCDEF"), digit);
}

bool json_subject_has_digits(Slice text) {
    return text.len >= DIGITS && digit_value(text.ptr[0]) / 8 == 1 && digit_value(text.ptr[1]) < 16;
}

static bool begins_with_spelled_byte(Slice text) {
    return slice_starts_with(text, REPLACEMENT) &&
           json_subject_has_digits(slice_from_at(text, REPLACEMENT.len));
}

static bool is_ascii(Slice text) {
    unsigned char all = 0;

    for (size_t i = 0; i < text.len; i++)
        all |= (unsigned char)text.ptr[i];
    return all < 0x80;
}

static void spell(Buf *out, Slice subject, Slice mark) {
    while (subject.len) {
        const size_t len =
            begins_with_spelled_byte(subject) ? 0 : utf8_cut_rune(subject, &(uint32_t){0});
        if (len)
            buf_append(out, slice_first(subject, len));
        else
            buf_printf(out, "%.*s%02X", SLICE_ARG(mark), (unsigned char)subject.ptr[0]);
        subject = slice_from_at(subject, len ? len : 1);
    }
}

void json_write_subject(Buf *out, Slice subject) {
    Buf text = {0};

    if (is_ascii(subject)) {
        json_write_string(out, subject);
        return;
    }
    spell(&text, subject, LIT("\xff")); /* which becomes the escape \ufffd */
    json_write_string(out, buf_slice(&text));
    buf_done(&text);
}

void json_add_subject_unless_empty(Buf *out, const char *name, Slice subject) {
    if (!subject.len)
        return;
    json_add_name(out, name);
    json_write_subject(out, subject);
}

Slice json_subject_of(Slice text, Arena *arena) {
    Buf bytes = {0}, again = {0};

    if (is_ascii(text))
        return text;
    for (Slice rest = text; rest.len;) {
        if (begins_with_spelled_byte(rest)) {
            const char *digits = rest.ptr + REPLACEMENT.len;
            buf_append_char(&bytes, (char)(digit_value(digits[0]) * 16 + digit_value(digits[1])));
            rest = slice_from_at(rest, REPLACEMENT.len + DIGITS);
        } else {
            buf_append_char(&bytes, rest.ptr[0]);
            rest = slice_from_at(rest, 1);
        }
    }
    spell(&again, buf_slice(&bytes), REPLACEMENT);
    if (bytes.len < text.len && slice_equal(buf_slice(&again), text))
        text = arena_copy(arena, buf_slice(&bytes));
    buf_done(&bytes);
    buf_done(&again);
    return text;
}
