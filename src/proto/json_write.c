/* Writes JSON: strings, and structs as a schema says. */
#include <string.h>

#include "base/bytes.h"
#include "base/utf8.h"
#include "proto/json.h"
#include "proto/json_plain.h"
#include "proto/timefmt.h"

static bool is_plain(unsigned char c) {
    static const bool is_escaped[128] = {
        ['"'] = true, ['\\'] = true, ['<'] = true, ['>'] = true, ['&'] = true};
    return c >= ' ' && c < 0x80 && !is_escaped[c];
}

static void write_escape(Buf *out, uint32_t rune) {
    static const char shorts[] = "\bb\ff\nn\rr\tt\"\"\\\\";

    for (size_t i = 0; i + 1 < sizeof shorts; i += 2)
        if ((uint32_t)shorts[i] == rune) {
            buf_append_char(out, '\\');
            buf_append_char(out, shorts[i + 1]);
            return;
        }
    buf_printf(out, "\\u%04x", rune);
}

/* Whether all eight bytes are plain. '<' and '>' differ in one bit. */
static inline bool copy_plain_word(char *to, const char *from) {
    uint64_t word;
    memcpy(&word, from, sizeof word);
    memcpy(to, &word, sizeof word);
    const uint64_t html = (((word | EACH_BYTE('<' ^ '>')) ^ EACH_BYTE('>')) - EACH_BYTE(1)) |
                          ((word ^ EACH_BYTE('&')) - EACH_BYTE(1));
    return (json_stops(word) | (html & EACH_BYTE(0x80))) == 0;
}

/* Returns how many plain bytes text begins with. `to` has room for all of text. */
static size_t copy_plain(char *to, Slice text) {
    size_t len = 0;
    if (text.len >= 8) {
        const size_t last = text.len - 8;
        while (len < last && copy_plain_word(to + len, text.ptr + len))
            len += 8;
        if (len >= last && copy_plain_word(to + last, text.ptr + last))
            return text.len;
    }
    for (; len < text.len && is_plain((unsigned char)text.ptr[len]); len++)
        to[len] = text.ptr[len];
    return len;
}

void json_write_string(Buf *out, Slice text) {
    buf_append_char(out, '"');
    while (text.len) {
        const size_t plain = copy_plain(buf_reserve(out, text.len), text);
        out->len += plain;
        text = slice_from_at(text, plain);
        if (text.len == 0)
            break;

        uint32_t rune = 0;
        size_t len = utf8_cut_rune(text, &rune);
        if (len == 0) {
            buf_append_lit(out, "\\ufffd");
            len = 1;
        } else if (len == 1 || rune == 0x2028 || rune == 0x2029) {
            write_escape(out, rune);
        } else {
            buf_append_bytes(out, text.ptr, len);
        }
        text = slice_from_at(text, len);
    }
    buf_append_char(out, '"');
}

static bool is_shown(unsigned char c, bool is_quoted) {
    return c >= ' ' && c < 0x7f && !(is_quoted && (c == '"' || c == '\\'));
}

static void go_escape(Buf *out, Slice text, bool is_quoted) {
    static const char shorts[] = "\aa\bb\ff\nn\rr\tt\vv\"\"\\\\";

    while (text.len) {
        size_t shown = 0;
        while (shown < text.len && is_shown((unsigned char)text.ptr[shown], is_quoted))
            shown++;
        buf_append_bytes(out, text.ptr, shown);
        text = slice_from_at(text, shown);
        if (text.len == 0)
            return;
        uint32_t rune = 0;
        size_t len = utf8_cut_rune(text, &rune), i = 0;
        while (len && i + 1 < sizeof shorts && (uint32_t)shorts[i] != rune)
            i += 2;
        if (len == 0) {
            buf_printf(out, "\\x%02x", (unsigned char)text.ptr[0]);
            len = 1;
        } else if (i + 1 < sizeof shorts) {
            buf_append_char(out, '\\');
            buf_append_char(out, shorts[i + 1]);
        } else if (rune < ' ' || rune == 0x7f) {
            buf_printf(out, "\\x%02x", rune);
        } else if ((rune >= 0x80 && rune < 0xa1) || rune == 0x2028 || rune == 0x2029) {
            buf_printf(out, "\\u%04x", rune);
        } else {
            buf_append_bytes(out, text.ptr, len);
        }
        text = slice_from_at(text, len);
    }
}

void json_go_quote(Buf *out, Slice text) {
    buf_append_char(out, '"');
    go_escape(out, text, true);
    buf_append_char(out, '"');
}

void json_go_escape(Buf *out, Slice text) {
    go_escape(out, text, false);
}

static uint32_t read_hex4(const char *at) {
    uint32_t value = 0;
    for (int i = 0; i < 4; i++)
        value = value << 4 | (uint32_t)hex_digit_value(at[i]);
    return value;
}

static char *write_rune(char *to, uint32_t rune) {
    if (rune < 0x80) {
        *to++ = (char)rune;
    } else if (rune < 0x800) {
        *to++ = (char)(0xc0 | rune >> 6);
        *to++ = (char)(0x80 | (rune & 0x3f));
    } else if (rune < 0x10000) {
        *to++ = (char)(0xe0 | rune >> 12);
        *to++ = (char)(0x80 | (rune >> 6 & 0x3f));
        *to++ = (char)(0x80 | (rune & 0x3f));
    } else {
        *to++ = (char)(0xf0 | rune >> 18);
        *to++ = (char)(0x80 | (rune >> 12 & 0x3f));
        *to++ = (char)(0x80 | (rune >> 6 & 0x3f));
        *to++ = (char)(0x80 | (rune & 0x3f));
    }
    return to;
}

/* The rune of "\uXXXX" at raw, with the second half of a surrogate pair; lone halves become U+FFFD.
 */
static size_t read_unicode(Slice raw, uint32_t *out_rune) {
    uint32_t rune = read_hex4(raw.ptr + 2);

    if (rune >= 0xd800 && rune < 0xe000) {
        if (rune < 0xdc00 && raw.len >= 12 && raw.ptr[6] == '\\' && raw.ptr[7] == 'u') {
            uint32_t low = read_hex4(raw.ptr + 8);
            if (low >= 0xdc00 && low < 0xe000) {
                *out_rune = 0x10000 + ((rune - 0xd800) << 10) + (low - 0xdc00);
                return 12;
            }
        }
        rune = 0xfffd;
    }
    *out_rune = rune;
    return 6;
}

Slice json_unescape(Slice raw, Arena *arena) {
    if (json_plain_len(raw) == raw.len)
        return arena_copy(arena, raw);
    char *start = arena_alloc(arena, raw.len * 3 + 1), *to = start; /* a bad byte becomes three */
    static const char from_names[] = "b\bf\fn\nr\rt\t";

    while (raw.len) {
        uint32_t rune = 0;
        size_t len = json_plain_len(raw);
        if (len > 0) {
            memcpy(to, raw.ptr, len);
            to += len;
            raw = slice_from_at(raw, len);
            continue;
        }
        if (raw.ptr[0] == '\\' && raw.len >= 2) {
            rune = (unsigned char)raw.ptr[1];
            len = 2;
            const char *name = memchr(from_names, raw.ptr[1], sizeof from_names - 1);
            if (raw.ptr[1] == 'u' && raw.len >= 6)
                len = read_unicode(raw, &rune);
            else if (name && (name - from_names) % 2 == 0)
                rune = (unsigned char)name[1];
        } else if ((len = utf8_cut_rune(raw, &rune)) == 0) {
            rune = 0xfffd;
            len = 1;
        }
        to = write_rune(to, rune);
        raw = slice_from_at(raw, len);
    }
    *to = 0;
    return slice_from(start, (size_t)(to - start));
}

/* Fields. */

static bool is_absent(const JsonField *field, const char *base) {
    const char *at = field->offset == JSON_NONE ? NULL : base + field->offset;

    switch (field->kind) {
    case JSON_BOOL:
    case JSON_ENUM_BOOL:
        return !*(const bool *)at;
    case JSON_ENUM:
        return *(const uint32_t *)(const void *)at == 0;
    case JSON_INT:
    case JSON_INT32:
    case JSON_UINT:
    case JSON_DURATION:
        return *(const uint64_t *)(const void *)at == 0;
    case JSON_STRING:
    case JSON_RAW:
        return ((const Slice *)(const void *)at)->len == 0;
    case JSON_STRINGS:
    case JSON_DURATIONS:
    case JSON_MAP:
    case JSON_OBJECTS:
        return *(const size_t *)(const void *)(base + field->count_offset) == 0;
    case JSON_TIME:
    case JSON_OBJECT:
        return field->has_offset != JSON_NONE && !*(const bool *)(base + field->has_offset);
    }
    return true;
}

static void write_list(Buf *out, const JsonField *field, const char *base) {
    size_t n = *(const size_t *)(const void *)(base + field->count_offset);
    const void *list = *(void *const *)(const void *)(base + field->offset);

    buf_append_char(out, field->kind == JSON_MAP ? '{' : '[');
    for (size_t i = 0; i < n; i++) {
        if (i > 0)
            buf_append_char(out, ',');
        if (field->kind == JSON_STRINGS) {
            json_write_string(out, ((const Slice *)list)[i]);
        } else if (field->kind == JSON_OBJECTS) {
            json_write(out, field->schema, (const char *)list + i * field->size);
        } else if (field->kind == JSON_DURATIONS) {
            buf_append_i64(out, ((const int64_t *)list)[i]);
        } else {
            json_write_string(out, ((const JsonPair *)list)[i].key);
            buf_append_char(out, ':');
            json_write_string(out, ((const JsonPair *)list)[i].value);
        }
    }
    buf_append_char(out, field->kind == JSON_MAP ? '}' : ']');
}

static void write_value(Buf *out, const JsonField *field, const char *base) {
    const void *at = field->offset == JSON_NONE ? NULL : base + field->offset;

    switch (field->kind) {
    case JSON_BOOL:
        buf_append(out, *(const bool *)at ? LIT("true") : LIT("false"));
        break;
    case JSON_ENUM_BOOL:
        json_write_string(out, slice_of_text(field->choices->names[*(const bool *)at]));
        break;
    case JSON_ENUM:
        json_write_string(out, slice_of_text(field->choices->names[*(const uint32_t *)at]));
        break;
    case JSON_INT:
    case JSON_INT32:
    case JSON_DURATION:
        buf_append_i64(out, *(const int64_t *)at);
        break;
    case JSON_UINT:
        buf_append_u64(out, *(const uint64_t *)at);
        break;
    case JSON_STRING:
        json_write_string(out, *(const Slice *)at);
        break;
    case JSON_RAW:
        buf_append(out, ((const Slice *)at)->len ? *(const Slice *)at : LIT("null"));
        break;
    case JSON_STRINGS:
    case JSON_DURATIONS:
    case JSON_MAP:
    case JSON_OBJECTS:
        write_list(out, field, base);
        break;
    case JSON_TIME:
        if (field->text_offset != JSON_NONE &&
            ((const Slice *)(const void *)(base + field->text_offset))->len) {
            json_write_string(out, *(const Slice *)(const void *)(base + field->text_offset));
            break;
        }
        buf_append_char(out, '"');
        time_write(out, *(const int64_t *)at);
        buf_append_char(out, '"');
        break;
    case JSON_OBJECT:
        json_write(out, field->schema, base + (field->offset == JSON_NONE ? 0 : field->offset));
        break;
    }
}

static void write_name(Buf *out, Slice name, bool is_first) {
    char *to = buf_reserve(out, name.len + 4);
    if (!is_first)
        *to++ = ',';
    *to++ = '"';
    memcpy(to, name.ptr, name.len);
    to += name.len;
    *to++ = '"';
    *to++ = ':';
    out->len = (size_t)(to - out->ptr);
}

void json_write(Buf *out, const JsonSchema *schema, const void *from) {
    bool is_first = true;
    buf_append_char(out, '{');
    for (size_t i = 0; i < schema->field_count; i++) {
        const JsonField *field = &schema->fields[i];
        if ((field->flags & JSON_READ_ONLY) ||
            ((field->flags & JSON_OMIT_EMPTY) && is_absent(field, from)))
            continue;
        write_name(out, slice_of_text(field->name), is_first);
        write_value(out, field, from);
        is_first = false;
    }
    buf_append_char(out, '}');
}
