#include "proto/redis/redis_key.h"

#include <ctype.h>
#include <string.h>

#include "base/arith.h"

enum {
    NO_BYTE = -1,
    /* As in Redis, a pattern with more runs of stars before its end matches nothing. */
    STAR_RUNS_MAX = 1000,
};

static inline bool is_plain(int byte) {
    const int lower = byte | ' ';
    return (lower >= 'a' && lower <= 'z') || (byte >= '0' && byte <= '9') || byte == '-' ||
           byte == '/' || byte == '_' || byte == '=';
}

static int hex_value(char digit) {
    if (digit >= '0' && digit <= '9')
        return digit - '0';
    return digit >= 'A' && digit <= 'F' ? digit - 'A' + 10 : NO_BYTE;
}

/* The byte whose escape text begins with, without the '='. */
static int escaped_byte(Slice text) {
    if (text.len < 2 || hex_value(text.ptr[0]) == NO_BYTE || hex_value(text.ptr[1]) == NO_BYTE)
        return NO_BYTE;
    const int byte = hex_value(text.ptr[0]) * 16 + hex_value(text.ptr[1]);
    return is_plain(byte) || byte == ':' ? NO_BYTE : byte;
}

/* rest: what follows a '='. */
static bool looks_escaped(Slice rest) {
    while (slice_starts_with(rest, LIT("3D")))
        rest = slice_from_at(rest, 2);
    return escaped_byte(rest) != NO_BYTE;
}

static bool is_padding(Slice piece) {
    for (size_t i = 0; i < piece.len; i++)
        if (piece.ptr[i] != '=')
            return false;
    return true;
}

static void encode_piece(Buf *out, Slice piece) {
    if (is_padding(piece))
        buf_append_char(out, '=');
    for (size_t i = 0; i < piece.len; i++) {
        const unsigned char byte = (unsigned char)piece.ptr[i];
        if (!is_plain(byte) || (byte == '=' && looks_escaped(slice_from_at(piece, i + 1))))
            buf_printf(out, "=%02X", byte);
        else
            buf_append_char(out, (char)byte);
    }
}

void redis_key_encode(Buf *out, Slice key) {
    for (size_t end; (end = slice_find(key, ':')) < key.len; key = slice_from_at(key, end + 1)) {
        encode_piece(out, slice_first(key, end));
        buf_append_char(out, '.');
    }
    encode_piece(out, key);
}

static bool decode_token(Buf *out, Slice token) {
    for (size_t i = is_padding(token) ? 1 : 0; i < token.len; i++) {
        const Slice rest = slice_from_at(token, i + 1);
        if (!is_plain((unsigned char)token.ptr[i]))
            return false;
        if (token.ptr[i] == '=' && looks_escaped(rest)) {
            buf_append_char(out, (char)(escaped_byte(rest) == NO_BYTE ? '=' : escaped_byte(rest)));
            i += 2;
        } else {
            buf_append_char(out, token.ptr[i]);
        }
    }
    return token.len > 0;
}

/* Most keys have no escape and no empty token, so only their dots change. False adds nothing. */
static bool decode_unescaped(Buf *out, Slice kv_key) {
    char *to = buf_reserve(out, kv_key.len);
    char last = ':';

    for (size_t i = 0; i < kv_key.len; i++) {
        const char byte = kv_key.ptr[i];
        if (byte == '.' ? last == ':' : byte == '=' || !is_plain((unsigned char)byte))
            return false;
        to[i] = last = byte == '.' ? ':' : byte;
    }
    if (last == ':')
        return false;
    out->len += kv_key.len;
    return true;
}

bool redis_key_decode(Buf *out, Slice kv_key) {
    if (decode_unescaped(out, kv_key))
        return true;
    for (size_t end; (end = slice_find(kv_key, '.')) < kv_key.len;
         kv_key = slice_from_at(kv_key, end + 1)) {
        if (!decode_token(out, slice_first(kv_key, end)))
            return false;
        buf_append_char(out, ':');
    }
    return decode_token(out, kv_key);
}

/* *at is behind the '[', and moves behind the ']'. Redis compares the ends of a range as signed. */
static bool class_matches(Slice pattern, size_t *at, char byte) {
    const char *p = pattern.ptr;
    const bool is_negated = *at < pattern.len && p[*at] == '^';
    bool is_member = false;
    size_t i = *at + is_negated;

    for (; i < pattern.len && p[i] != ']'; i++) {
        if (p[i] == '\\' && i + 1 < pattern.len) {
            is_member |= p[++i] == byte;
        } else if (i + 2 < pattern.len && p[i + 1] == '-') {
            is_member |= (byte >= p[i] && byte <= p[i + 2]) || (byte >= p[i + 2] && byte <= p[i]);
            i += 2;
        } else {
            is_member |= p[i] == byte;
        }
    }
    *at = i < pattern.len ? i + 1 : i;
    return is_member != is_negated;
}

/* Moves *at behind one element of the pattern, which is no '*'. */
static bool element_matches(Slice pattern, size_t *at, char byte) {
    const char first = pattern.ptr[(*at)++];

    if (first == '[')
        return class_matches(pattern, at, byte);
    if (first == '\\' && *at < pattern.len)
        return pattern.ptr[(*at)++] == byte;
    return first == '?' || first == byte;
}

bool redis_key_matches_within(Slice pattern, Slice key, size_t *steps) {
    size_t at = 0, behind_star = 0, star_end = 0, star_runs = 0, i = 0;

    while (i < key.len && *steps) {
        const size_t from = at;
        const bool is_star = at < pattern.len && pattern.ptr[at] == '*';
        const bool fits = !is_star && at < pattern.len && element_matches(pattern, &at, key.ptr[i]);
        *steps = minus_or_zero(*steps, most(at - from, 1));
        if (is_star) {
            star_runs += at + 1 < pattern.len && pattern.ptr[at + 1] != '*';
            if (star_runs > STAR_RUNS_MAX)
                return false;
            behind_star = ++at;
            star_end = i;
        } else if (fits) {
            i++;
        } else if (behind_star) { /* the last star takes one more byte */
            at = behind_star;
            i = ++star_end;
        } else {
            return false;
        }
    }
    for (; at < pattern.len && pattern.ptr[at] == '*' && *steps; at++)
        --*steps;
    return i == key.len && at == pattern.len;
}

bool redis_key_matches(Slice pattern, Slice key) {
    size_t steps = SIZE_MAX;
    return redis_key_matches_within(pattern, key, &steps);
}

Slice redis_pattern_prefix(Slice pattern) {
    size_t len = 0;
    while (len < pattern.len && !strchr("*?[\\", pattern.ptr[len]))
        len++;
    return slice_first(pattern, len);
}

void redis_key_quote(Buf *out, Slice key) {
    buf_append_char(out, '"');
    for (size_t i = 0; i < key.len; i++) {
        const unsigned char byte = (unsigned char)key.ptr[i];
        if (byte == '"' || byte == '\\')
            buf_printf(out, "\\%c", byte);
        else if (isprint(byte))
            buf_append_char(out, (char)byte);
        else
            buf_printf(out, "\\x%02x", byte);
    }
    buf_append_char(out, '"');
}
