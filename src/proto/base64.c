#include "proto/base64.h"

#include <string.h>

static const char standard[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
static const char url[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

static inline void write_group(char *to, uint32_t group, const char *digits) {
    to[0] = digits[group >> 18];
    to[1] = digits[group >> 12 & 63];
    to[2] = digits[group >> 6 & 63];
    to[3] = digits[group & 63];
}

static void write_with(Buf *out, Slice bytes, const char *digits) {
    const unsigned char *s = (const unsigned char *)bytes.ptr;
    char *start = buf_reserve(out, (bytes.len + 2) / 3 * 4), *to = start;
    size_t left = bytes.len;

    for (; left >= 3; left -= 3, s += 3, to += 4)
        write_group(to, (uint32_t)s[0] << 16 | (uint32_t)s[1] << 8 | s[2], digits);
    if (left) {
        write_group(to, (uint32_t)s[0] << 16 | (left == 2 ? (uint32_t)s[1] << 8 : 0), digits);
        memset(to + left + 1, '=', 3 - left);
        to += 4;
    }
    out->len += (size_t)(to - start);
}

void base64_write(Buf *out, Slice bytes) {
    write_with(out, bytes, standard);
}

void base64_write_url(Buf *out, Slice bytes) {
    write_with(out, bytes, url);
}

/* The value of each digit from '+' to 'z'. NO: it is no digit. */
enum { NO = 0x80, URL = 0x40 }; /* URL is added to the digits that only the URL alphabet has */
static const unsigned char values['z' - '+' + 1] = {
    62, NO, URL + 62, NO, 63, 52, 53, 54, 55, 56, 57, 58, 59,       60, 61, NO, NO, NO, NO, NO,
    NO, NO, 0,        1,  2,  3,  4,  5,  6,  7,  8,  9,  10,       11, 12, 13, 14, 15, 16, 17,
    18, 19, 20,       21, 22, 23, 24, 25, NO, NO, NO, NO, URL + 63, NO, 26, 27, 28, 29, 30, 31,
    32, 33, 34,       35, 36, 37, 38, 39, 40, 41, 42, 43, 44,       45, 46, 47, 48, 49, 50, 51};

static inline unsigned value_of(char c) {
    const unsigned index = (unsigned char)c - (unsigned)'+';
    return index < sizeof values ? values[index] : NO;
}

static Status read_with(Buf *out, Slice text, bool is_url) {
    for (unsigned i = 0; i < 2 && text.len && text.ptr[text.len - 1] == '='; i++)
        text.len--;
    if (text.len % 4 == 1)
        return ERR_SYNTAX;
    char *start = buf_reserve(out, text.len / 4 * 3 + 3), *to = start;
    unsigned seen = 0, unused_bits = 0;
    for (size_t i = 0; i < text.len; i += 4) {
        const size_t left = text.len - i;
        const unsigned a = value_of(text.ptr[i]), b = value_of(text.ptr[i + 1]),
                       c = left > 2 ? value_of(text.ptr[i + 2]) : 0,
                       d = left > 3 ? value_of(text.ptr[i + 3]) : 0;
        const unsigned group = (a & 63) << 18 | (b & 63) << 12 | (c & 63) << 6 | (d & 63);
        seen |= a | b | c | d;
        to[0] = (char)(group >> 16);
        to[1] = (char)(group >> 8);
        to[2] = (char)group;
        unused_bits = left == 2 ? group & 0xffff : left == 3 ? group & 0xff : 0;
        to += left > 3 ? 3 : left - 1;
    }
    if (unused_bits || (seen & (is_url ? NO : NO | URL)))
        return ERR_SYNTAX;
    out->len += (size_t)(to - start);
    return OK;
}

Status base64_read(Buf *out, Slice text) {
    return read_with(out, text, false);
}

Status base64_read_url(Buf *out, Slice text) {
    return read_with(out, text, true);
}
