#include "admin/bucket/key_line.h"

#include <stdlib.h>

#include "admin/bucket/key_headers.h"
#include "base/near_name.h"
#include "base/utf8.h"
#include "proto/base64.h"
#include "proto/headers.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "proto/timefmt.h"

enum { NAME_SHOWN_BYTES = 60 };

static bool has_nul(Slice text) {
    return slice_find(text, '\0') < text.len;
}

static bool is_header(Slice name, Slice value) {
    for (size_t i = 0; i < name.len; i++)
        if ((unsigned char)name.ptr[i] <= ' ' || (unsigned char)name.ptr[i] >= 0x7f)
            return false;
    return name.len && utf8_is_valid(value) && !has_nul(value) &&
           slice_find(value, '\r') == value.len && slice_find(value, '\n') == value.len;
}

/* ---- writing ---- */

bool key_line_takes_headers(Slice headers) {
    Slice name, value;

    for (size_t at = 0; header_next(headers, &at, &name, &value);)
        if (!is_header(name, value))
            return false;
    return true;
}

/* Many tools end a string at a zero byte. */
static void add_bytes(Buf *out, const char *as_text, const char *as_base64, Slice bytes) {
    if (utf8_is_valid(bytes) && !has_nul(bytes)) {
        json_add_text(out, as_text, bytes);
        return;
    }
    json_add_name(out, as_base64);
    buf_append_char(out, '"');
    base64_write(out, bytes);
    buf_append_char(out, '"');
}

void key_line_add_value(Buf *out, Slice value) {
    add_bytes(out, "value", "base64", value);
}

void key_line_add_headers(Buf *out, Slice headers) {
    Buf header = {0};
    Slice name, value;

    if (!headers.len)
        return;
    json_add_name(out, "headers");
    buf_append_char(out, '[');
    for (size_t at = 0; header_next(headers, &at, &name, &value);) {
        buf_append(out, header.len ? LIT(",") : LIT(""));
        buf_clear(&header);
        buf_append(&header, name);
        buf_append_lit(&header, ": ");
        buf_append(&header, value);
        json_write_string(out, buf_slice(&header));
    }
    buf_append_char(out, ']');
    buf_done(&header);
}

void key_line_write(Buf *out, const KeyLine *line) {
    buf_append_char(out, '{');
    add_bytes(out, "key", "key_base64", line->key);
    key_line_add_value(out, line->value);
    if (line->expires_ns == EXPIRES_NEVER)
        json_add_text(out, "expires", LIT("never"));
    else if (line->expires_ns)
        json_add_time(out, "expires", line->expires_ns);
    key_line_add_headers(out, line->headers);
    json_add_true_if(out, "lease", line->is_lease);
    buf_append_lit(out, "}\n");
}

void key_line_write_begin(Buf *out, Slice bucket, Slice prefix, int64_t now_ns) {
    buf_append_lit(out, "{\"export\":\"begin\"");
    json_add_text(out, "bucket", bucket);
    json_add_text_unless_empty(out, "prefix", prefix);
    json_add_time(out, "time", now_ns);
    buf_append_lit(out, "}\n");
}

void key_line_write_end(Buf *out, uint64_t keys, uint64_t left_out) {
    buf_append_lit(out, "{\"export\":\"end\"");
    json_add_u64(out, "keys", keys);
    if (left_out)
        json_add_u64(out, "left_out", left_out);
    buf_append_lit(out, "}\n");
}

/* ---- parsing: json_read would take a repeated field, and replace what is no text ---- */

typedef enum Field {
    FIELD_KEY,
    FIELD_KEY_BASE64,
    FIELD_VALUE,
    FIELD_BASE64,
    FIELD_EXPIRES,
    FIELD_HEADERS,
    FIELD_LEASE,
    FIELD_EXPORT,
    FIELD_LEFT_OUT,
    FIELDS,
} Field;

static const Slice FIELD_NAMES[FIELDS] = {
    LIT("key"),     LIT("key_base64"), LIT("value"),  LIT("base64"),   LIT("expires"),
    LIT("headers"), LIT("lease"),      LIT("export"), LIT("left_out"),
};

typedef struct Parser {
    Slice fields[FIELDS]; /* as JSON; empty: absent or null */
    Slice unknown;        /* the name of such a field */
    Arena *arena;
    Buf *why;
} Parser;

__attribute__((format(printf, 2, 3))) static bool refuse(Buf *why, const char *format, ...) {
    va_list args;

    va_start(args, format);
    buf_vprintf(why, format, args);
    va_end(args);
    return false;
}

static bool check_syntax(Slice text, Buf *why) {
    Buf problem = {0};
    size_t end = 0;

    if (slice_starts_with(text, LIT("\x1f\x8b")))
        return refuse(why, "the file is compressed: pipe it through zcat");
    if (has_nul(slice_first(text, 4)))
        return refuse(why, "the file is UTF-16, UTF-32 or no text: save it as UTF-8");
    if (!utf8_is_valid(text))
        return refuse(why, "it is not UTF-8: save the file as UTF-8, and put binary values in "
                           "\"base64\"");
    if (text.ptr[0] == '[' || slice_equal(text, LIT("{")))
        return refuse(why, "each line must be one whole object: convert the file with jq -c %s",
                      text.ptr[0] == '[' ? "'.[]'" : ".");
    if (text.ptr[0] != '{')
        return refuse(why, "it is no JSON object, such as {\"key\":\"a\",\"value\":\"b\"}");
    if (json_check(text, &end, false, &problem) != OK) {
        refuse(why, "it is not valid JSON: %s", buf_text(&problem));
        buf_done(&problem);
        return false;
    }
    if (end < text.len && text.ptr[end] == '\r')
        return refuse(why, "the file's lines end with CR alone: save it with LF or CRLF");
    return end == text.len || refuse(why, "text follows the object, where the line must end");
}

static bool find_fields(Parser *parser, Slice text) {
    unsigned seen = 0;
    Slice name, value;

    for (size_t at = 0; json_next_member(text, &at, &name, &value);) {
        unsigned field = 0;
        if (slice_find(name, '\\') < name.len)
            name = json_unescape(name, parser->arena);
        while (field < FIELDS && !slice_equal(name, FIELD_NAMES[field]))
            field++;
        if (field == FIELDS) {
            parser->unknown = name;
            continue;
        }
        if (seen & 1u << field)
            return refuse(parser->why, "it has \"%.*s\" twice", SLICE_ARG(name));
        seen |= 1u << field;
        if (!slice_equal(value, LIT("null")))
            parser->fields[field] = value;
    }
    return true;
}

static bool refuse_unknown(const Parser *parser, Slice name) {
    NearName near = near_name_of(slice_first(name, NAME_SHOWN_BYTES));

    for (unsigned field = 0; field < FIELD_EXPORT; field++)
        near_name_try(&near, FIELD_NAMES[field]);
    buf_printf(parser->why, "unknown field \"%.*s\"", SLICE_ARG(near.typed));
    near_name_write(&near, "", parser->why);
    return false;
}

/* json_unescape would make U+FFFD of it. json is a valid string. */
static bool has_half_surrogate_pair(Slice json) {
    bool wants_low = false;

    for (size_t at = 0; at < json.len; at++) {
        unsigned long unit = 0;
        if (json.ptr[at] == '\\' && json.ptr[++at] == 'u') {
            char digits[5] = {0};
            memcpy(digits, json.ptr + at + 1, 4);
            unit = strtoul(digits, NULL, 16);
            at += 4;
        }
        if (wants_low != (unit >= 0xdc00 && unit <= 0xdfff))
            return true;
        wants_low = unit >= 0xd800 && unit < 0xdc00;
    }
    return false;
}

static bool read_text(const Parser *parser, Field field, Slice json, Slice *out_text) {
    if (json.ptr[0] != '"')
        return refuse(parser->why, "\"%s\" takes text in quotes%s", FIELD_NAMES[field].ptr,
                      field == FIELD_VALUE ? ": convert the file with jq -c 'if has(\"value\") "
                                             "then .value |= tostring else . end'"
                                           : "");
    *out_text = json_unescape(slice_from(json.ptr + 1, json.len - 2), parser->arena);
    return out_text->len == json.len - 2 || !has_half_surrogate_pair(json) ||
           refuse(parser->why, "\"%s\" has half of a surrogate pair, which is no text",
                  FIELD_NAMES[field].ptr);
}

static bool read_field(const Parser *parser, Field field, Slice *out_text) {
    return read_text(parser, field, parser->fields[field], out_text);
}

/* The line has one of the two fields. */
static bool read_bytes(const Parser *parser, Field as_text, Field as_base64, Slice *out_bytes) {
    Buf bytes = {0};
    Slice text;

    if (!parser->fields[as_text].len == !parser->fields[as_base64].len)
        return refuse(parser->why, "it needs either \"%s\" or \"%s\"", FIELD_NAMES[as_text].ptr,
                      FIELD_NAMES[as_base64].ptr);
    if (parser->fields[as_text].len)
        return read_field(parser, as_text, out_bytes);
    if (!read_field(parser, as_base64, &text))
        return false;
    const bool is_good = base64_read(&bytes, text) == OK;
    *out_bytes = arena_copy(parser->arena, buf_slice(&bytes));
    buf_done(&bytes);
    return is_good || refuse(parser->why, "\"%s\" is not valid base64", FIELD_NAMES[as_base64].ptr);
}

static bool has_key(const Parser *parser) {
    return parser->fields[FIELD_KEY].len || parser->fields[FIELD_KEY_BASE64].len;
}

static bool read_expiry(const Parser *parser, KeyLine *line) {
    const Slice json = parser->fields[FIELD_EXPIRES];

    if (!json.len)
        return true;
    if (slice_equal(json, LIT("\"never\"")))
        line->expires_ns = EXPIRES_NEVER;
    else if (json.ptr[0] != '"' ||
             time_parse(json_unescape(slice_from(json.ptr + 1, json.len - 2), parser->arena),
                        &line->expires_ns) != OK)
        return refuse(parser->why, "\"expires\" takes a time with its zone, such as "
                                   "\"2026-12-01T09:00:00Z\", or \"never\"");
    if (line->expires_ns <= 0)
        line->expires_ns = 1;
    return true;
}

static bool append_header(const Parser *parser, Buf *block, Slice json) {
    Slice text;

    if (!read_text(parser, FIELD_HEADERS, json, &text))
        return false;
    const Slice name = slice_first(text, slice_find(text, ':'));
    const Slice value = slice_trim(slice_from_at(text, name.len + 1));
    if (name.len == text.len || !is_header(name, value))
        return refuse(parser->why, "a header must be one line, such as \"Name: value\"");
    if (!key_header_is_own(name) && !slice_equal(name, REDIS_EXPIRES_HEADER))
        return refuse(parser->why, "the header %.*s is the server's, and cannot be imported",
                      SLICE_ARG(slice_first(name, NAME_SHOWN_BYTES)));
    if (!block->len)
        header_begin(block, LIT(""));
    header_append(block, name, value);
    return true;
}

static bool read_headers(const Parser *parser, KeyLine *line) {
    const Slice list = parser->fields[FIELD_HEADERS];
    bool is_good = true;
    Buf block = {0};
    Slice json;

    if (!list.len)
        return true;
    if (list.ptr[0] != '[')
        return refuse(parser->why, "\"headers\" takes a list, such as [\"Name: value\"]");
    for (size_t at = 0; is_good && json_next_element(list, &at, &json);)
        is_good = append_header(parser, &block, json);
    if (block.len) {
        header_end(&block);
        line->headers = arena_copy(parser->arena, buf_slice(&block));
    }
    buf_done(&block);
    return is_good;
}

static bool read_key_line(const Parser *parser, KeyLine *line) {
    const Slice lease = parser->fields[FIELD_LEASE];

    line->kind = LINE_KEY;
    line->is_lease = slice_equal(lease, LIT("true"));
    if (parser->unknown.ptr)
        return refuse_unknown(parser, parser->unknown);
    for (unsigned field = FIELD_EXPORT; field < FIELDS; field++)
        if (parser->fields[field].len)
            return refuse_unknown(parser, FIELD_NAMES[field]);
    if (lease.len && !line->is_lease && !slice_equal(lease, LIT("false")))
        return refuse(parser->why, "\"lease\" takes true or false");
    if (!has_key(parser))
        return refuse(parser->why, "it has no \"key\"");
    return read_bytes(parser, FIELD_KEY, FIELD_KEY_BASE64, &line->key) &&
           read_bytes(parser, FIELD_VALUE, FIELD_BASE64, &line->value) &&
           read_expiry(parser, line) && read_headers(parser, line);
}

/* Its other fields are for people, and a filter such as jq may have added some. */
static bool read_export_line(const Parser *parser, KeyLine *line) {
    const Slice word = parser->fields[FIELD_EXPORT], left_out = parser->fields[FIELD_LEFT_OUT];

    line->kind = slice_equal(word, LIT("\"begin\"")) ? LINE_BEGIN : LINE_END;
    if (line->kind == LINE_END && !slice_equal(word, LIT("\"end\"")))
        return refuse(parser->why, "\"export\" takes \"begin\" or \"end\"");
    return !left_out.len || slice_parse_u64(left_out, &line->left_out) == OK ||
           refuse(parser->why, "\"left_out\" takes a number");
}

bool key_line_parse(Slice text, Arena *arena, KeyLine *out_line, Buf *out_why) {
    const Slice byte_order_mark = LIT("\xef\xbb\xbf"); /* joined files have it in any line */
    Parser parser = {.arena = arena, .why = out_why};
    KeyLine line = {LINE_BLANK};

    while (slice_starts_with(text, byte_order_mark))
        text = slice_from_at(text, byte_order_mark.len);
    text = slice_trim(text);
    if (text.len) {
        if (!check_syntax(text, out_why) || !find_fields(&parser, text))
            return false;
        const bool is_of_export = parser.fields[FIELD_EXPORT].len && !has_key(&parser);
        if (!(is_of_export ? read_export_line : read_key_line)(&parser, &line))
            return false;
    }
    *out_line = line;
    return true;
}
