#include "cli/printable.h"

#include "base/utf8.h"

/* The control characters, and those that break or reverse a line. */
static bool is_control(uint32_t rune) {
    return rune < ' ' || (rune >= 0x7f && rune <= 0x9f) || (rune >= 0x2028 && rune <= 0x202e) ||
           (rune >= 0x2066 && rune <= 0x2069);
}

void printable_write(Buf *out, Slice text) {
    while (text.len) {
        uint32_t rune = 0;
        size_t len = utf8_cut_rune(text, &rune);
        if (len == 0 || is_control(rune)) {
            buf_printf(out, "\\x%02x", (unsigned char)text.ptr[0]);
            len = 1;
        } else {
            buf_append(out, slice_first(text, len));
        }
        text = slice_from_at(text, len);
    }
}

void print_safely(FILE *to, const char *format, ...) {
    Buf text = {0}, safe = {0};
    va_list args;

    va_start(args, format);
    buf_vprintf(&text, format, args);
    va_end(args);
    for (Slice rest = buf_slice(&text), line; slice_cut(&rest, '\n', &line);) {
        printable_write(&safe, line);
        buf_append(&safe, rest.ptr ? LIT("\n") : LIT(""));
    }
    (void)fputs(buf_text(&safe), to);
    buf_done(&text);
    buf_done(&safe);
}
