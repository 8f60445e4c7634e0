#include "bus/author.h"

#include <stdio.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "proto/headers.h"

enum { NAME_BYTES_MAX = 96 }; /* leaves room for the kind and a checksum */

static const Slice WORDS[AUTHOR_KINDS] = {
    [AUTHOR_SERVER] = LIT("server"),     [AUTHOR_UNKNOWN] = LIT("unknown"),
    [AUTHOR_LOGIN] = LIT("anonymous"),   [AUTHOR_TOKEN] = LIT("token"),
    [AUTHOR_LEAFNODE] = LIT("leafnode"), [AUTHOR_ACCOUNT] = LIT("account"),
    [AUTHOR_STREAM] = LIT("stream"),
};

static bool is_visible(char c) {
    return c > ' ' && c < 127;
}

/* Clients trim a header's value, and a parenthesis at its start means that it is no login. */
static bool needs_encoding(Slice name, size_t at) {
    const char c = name.ptr[at];
    if (c == ' ')
        return at == 0 || at + 1 == name.len;
    return !is_visible(c) || c == '%' || (c == '(' && at == 0);
}

static char *put_name(char *to, Slice name) {
    const char *end = to + NAME_BYTES_MAX;
    size_t at = 0;

    for (; at < name.len && to < end; at++) {
        if (needs_encoding(name, at))
            to += snprintf(to, sizeof "%00", "%%%02X", (unsigned char)name.ptr[at]);
        else
            *to++ = name.ptr[at];
    }
    if (at < name.len)
        to += snprintf(to, sizeof "~0123456789abcdef", "~%016llx",
                       (unsigned long long)hash_checksum(name.ptr, name.len));
    return to;
}

void author_text_write(AuthorText *out, Author author) {
    char *to = out->bytes;

    if (author.kind == AUTHOR_LOGIN && author.name_len) {
        to = put_name(to, author_name(author));
    } else {
        to = bytes_put(bytes_put(to, LIT("(")), WORDS[author.kind]);
        if (author.name_len)
            to = put_name(bytes_put(to, LIT(" ")), author_name(author));
        *to++ = ')';
    }
    out->len = (uint8_t)(to - out->bytes);
}

void author_text_parse(Slice text, AuthorText *out) {
    out->len = 0;
    if (text.len > sizeof out->bytes)
        return;
    for (size_t i = 0; i < text.len; i++)
        if (text.ptr[i] != ' ' && !is_visible(text.ptr[i]))
            return;
    bytes_put(out->bytes, text);
    out->len = (uint8_t)text.len;
}

void author_text_of_headers(Slice headers, AuthorText *out) {
    Slice value = {0};
    (void)header_get(headers, LIT(AUTHOR_HEADER), &value);
    author_text_parse(value, out);
}

Slice author_text(const AuthorText *text) {
    return text->len ? slice_from(text->bytes, text->len) : LIT("(unknown)");
}

/* Libraries trim names, ignore their case, or add a line that begins with a blank to the value
 * before it. */
static bool may_pass_for_author(Slice name) {
    for (size_t i = 0; i < name.len; i++)
        if (!is_visible(name.ptr[i]))
            return true;
    return slice_equal_ignoring_case(name, LIT(AUTHOR_HEADER));
}

Slice author_add_header(Arena *arena, Slice headers, const AuthorText *author) {
    const Slice head = LIT("NATS/1.0\r\n" AUTHOR_HEADER ": "), end = LIT("\r\n\r\n");
    const Slice text = author_text(author);
    /* A line has at least three bytes, and grows by at most two. */
    char *block = arena_alloc(arena, head.len + text.len + 2 * headers.len + end.len);
    char *to = bytes_put(bytes_put(block, head), text);
    Slice name, value;

    for (size_t at = 0; headers.len && header_next(headers, &at, &name, &value);) {
        if (may_pass_for_author(name))
            continue;
        to = bytes_put(bytes_put(bytes_put(to, LIT("\r\n")), name), LIT(": "));
        for (size_t i = 0; i < value.len; i++) /* some libraries end a line at a bare CR */
            *to++ = (char)(value.ptr[i] == '\r' ? '?' : value.ptr[i]);
    }
    return slice_from(block, (size_t)(bytes_put(to, end) - block));
}
