#include "proto/redis/resp_parse.h"

#include <ctype.h>
#include <stdlib.h>

/* The line of a length has its type, a sign, 19 digits and the line end. */
enum { LENGTH_LINE_BYTES_MAX = 23, PLAIN_DIGITS_MAX = 18 };

#define BAD_LINE_END "invalid CRLF in request"

bool resp_parse_integer(Slice text, int64_t *out_value) {
    const bool is_negative = text.len && text.ptr[0] == '-';
    const Slice digits = slice_from_at(text, is_negative);

    if (digits.len == 0 || !isdigit((unsigned char)digits.ptr[0]) ||
        (digits.ptr[0] == '0' && text.len > 1))
        return false;
    return slice_parse_i64(text, out_value) == OK;
}

static RespParse fail(RespRequest *out, RespParse kind, const char *why) {
    buf_clear(&out->text);
    buf_printf(&out->text, "ERR Protocol error: %s", why);
    return kind;
}

static RespParse need(RespRequest *out, size_t size) {
    out->size = size;
    return RESP_MORE;
}

static RespParse read_unusual_length(Slice data, size_t *at, int64_t *out_length) {
    const Slice line = slice_first(slice_from_at(data, *at), LENGTH_LINE_BYTES_MAX);
    const size_t end = slice_find(line, '\r');

    if (end + 1 >= line.len)
        return line.len < LENGTH_LINE_BYTES_MAX ? RESP_MORE : RESP_MALFORMED;
    if (line.ptr[end + 1] != '\n' ||
        !resp_parse_integer(slice_from_at(slice_first(line, end), 1), out_length))
        return RESP_MALFORMED;
    *at += end + 2;
    return RESP_PARSED;
}

/* This reads a line such as "$3\r\n", whose first byte is there, and moves *at behind it. */
static inline RespParse read_length(Slice data, size_t *at, int64_t *out_length) {
    const char *digits = data.ptr + *at + 1;
    const size_t room = data.len - *at - 1;
    int64_t length = 0;
    size_t count = 0;

    while (count < room && count < PLAIN_DIGITS_MAX && digits[count] >= '0' && digits[count] <= '9')
        length = length * 10 + (digits[count++] - '0');
    if (count == 0 || count + 2 > room || digits[0] == '0' || digits[count] != '\r' ||
        digits[count + 1] != '\n')
        return read_unusual_length(data, at, out_length);
    *at += count + 3;
    *out_length = length;
    return RESP_PARSED;
}

/* ---- arrays ---- */

static RespParse refuse_type(RespRequest *out, char type) {
    (void)fail(out, RESP_MALFORMED, "expected '$', got '");
    buf_printf(&out->text, "%c'", isprint((unsigned char)type) ? type : ' ');
    return RESP_MALFORMED;
}

/* The line of a length begins at data, and is malformed. */
static RespParse refuse_length(Slice data, RespRequest *out, const char *why) {
    const Slice line = slice_first(data, LENGTH_LINE_BYTES_MAX);
    const size_t next = slice_find(line, '\r') + 1;

    return fail(out, RESP_MALFORMED,
                next < line.len && line.ptr[next] != '\n' ? BAD_LINE_END : why);
}

static RespParse read_count(RespParser *parser, Slice data, RespRequest *out) {
    size_t at = 0;
    int64_t count = 0;
    const RespParse parse = read_length(data, &at, &count);

    if (parse == RESP_MORE)
        return need(out, data.len + 1);
    if (parse != RESP_PARSED)
        return refuse_length(data, out, "invalid multibulk length");
    if (count > RESP_ARGS_MAX)
        return fail(out, RESP_TOO_LARGE, "invalid multibulk length");
    if (parser->is_stranger && count > RESP_STRANGER_ARGS_MAX)
        return fail(out, RESP_TOO_LARGE, "unauthenticated multibulk length");
    parser->checked = at;
    parser->args_left = count > 0 ? (size_t)count : 0;
    return RESP_PARSED;
}

static inline RespParse read_bulk(RespParser *parser, Slice data, RespRequest *out) {
    size_t at = parser->checked;
    int64_t length = 0;

    if (at == data.len)
        return need(out, at + 1);
    if (data.ptr[at] != '$')
        return refuse_type(out, data.ptr[at]);
    const RespParse parse = read_length(data, &at, &length);
    if (parse == RESP_MORE)
        return need(out, data.len + 1);
    if (parse != RESP_PARSED || length < 0)
        return refuse_length(slice_from_at(data, parser->checked), out, "invalid bulk length");
    const size_t end = at + (size_t)length + 2;
    if (end > parser->bytes_max)
        return fail(out, RESP_TOO_LARGE, "invalid bulk length");
    if (parser->is_stranger && end > RESP_STRANGER_BYTES_MAX)
        return fail(out, RESP_TOO_LARGE, "unauthenticated bulk length");
    if (end > data.len)
        return need(out, end);
    if (data.ptr[end - 2] != '\r' || data.ptr[end - 1] != '\n')
        return fail(out, RESP_MALFORMED, BAD_LINE_END);
    vec_push(&out->args, slice_from(data.ptr + at, (size_t)length));
    parser->checked = end;
    parser->args_left--;
    return RESP_PARSED;
}

static RespParse read_array(RespParser *parser, Slice data, RespRequest *out) {
    RespParse parse = parser->checked ? RESP_PARSED : read_count(parser, data, out);

    while (parse == RESP_PARSED && parser->args_left)
        parse = read_bulk(parser, data, out);
    if (parse == RESP_PARSED)
        out->size = parser->checked;
    return parse;
}

/* ---- inline commands ---- */

/* rest begins behind a backslash between double quotes. */
static char cut_escape(Slice *rest) {
    static const char letters[] = "nrtba", bytes[] = "\n\r\t\b\a";
    const char *at = rest->ptr;

    if (rest->len >= 3 && at[0] == 'x' && isxdigit((unsigned char)at[1]) &&
        isxdigit((unsigned char)at[2])) {
        *rest = slice_from_at(*rest, 3);
        return (char)strtol((char[]){at[1], at[2], 0}, NULL, 16);
    }
    *rest = slice_from_at(*rest, 1);
    const size_t known = slice_find(slice_of_text(letters), at[0]);
    return *(bytes[known] ? &bytes[known] : at);
}

/* False: a quote is not closed. */
static bool cut_word(Slice *rest, Buf *out) {
    char quote = 0;

    while (rest->len && (quote || !isspace((unsigned char)rest->ptr[0]))) {
        const char byte = rest->ptr[0];
        *rest = slice_from_at(*rest, 1);
        if (byte == '\\' && rest->len && (quote == '"' || (quote && rest->ptr[0] == '\'')))
            buf_append_char(out, cut_escape(rest));
        else if (quote && byte == quote)
            quote = 0;
        else if (!quote && (byte == '"' || byte == '\''))
            quote = byte;
        else
            buf_append_char(out, byte);
    }
    return !quote;
}

static RespParse read_inline(RespParser *parser, Slice data, RespRequest *out) {
    const size_t bytes_max = parser->is_stranger ? RESP_STRANGER_BYTES_MAX : RESP_INLINE_BYTES_MAX;
    const Slice head = slice_first(data, bytes_max);
    const size_t end = parser->checked + slice_find(slice_from_at(head, parser->checked), '\n');

    if (end >= bytes_max)
        return fail(out, RESP_TOO_LARGE, "too big inline request");
    if (end == data.len) {
        parser->checked = end;
        return need(out, end + 1);
    }
    buf_clear(&out->text);
    (void)buf_reserve(&out->text, end + 1); /* So the words do not move. */
    for (Slice rest = slice_first(data, end); rest.len;) {
        const size_t start = out->text.len;
        if (isspace((unsigned char)rest.ptr[0]))
            rest = slice_from_at(rest, 1);
        else if (cut_word(&rest, &out->text))
            vec_push(&out->args, slice_from_at(buf_slice(&out->text), start));
        else
            return fail(out, RESP_MALFORMED, "unbalanced quotes in request");
    }
    out->size = end + 1;
    return RESP_PARSED;
}

RespParse resp_parse(RespParser *parser, Slice data, RespRequest *out) {
    const bool is_array = data.ptr[0] == '*', is_resumed = parser->checked != 0;

    vec_clear(&out->args);
    RespParse parse = is_array ? read_array(parser, data, out) : read_inline(parser, data, out);
    if (parse == RESP_PARSED && is_array && is_resumed) { /* Its first arguments have moved. */
        vec_clear(&out->args);
        parser->checked = 0;
        parse = read_array(parser, data, out);
    }
    if (parse != RESP_MORE)
        parser->checked = parser->args_left = 0;
    return parse;
}

void resp_request_done(RespRequest *request) {
    vec_done(&request->args);
    buf_done(&request->text);
}

/* ---- replies ---- */

size_t resp_reply_size(Slice data) {
    size_t at = 0;

    for (size_t left = 1; left; left--) {
        if (at >= data.len)
            return 0;
        const char type = data.ptr[at];
        const bool is_string = type == '$' || type == '=' || type == '!';
        int64_t length = -1;
        if (!is_string && type != '*' && type != '~' && type != '>' && type != '%')
            at += slice_find(slice_from_at(data, at), '\n') + 1;
        else if (read_length(data, &at, &length) != RESP_PARSED || length > (int64_t)data.len)
            return 0;
        if (length >= 0 && is_string)
            at += (size_t)length + 2;
        else if (length >= 0)
            left += (size_t)length * (type == '%' ? 2 : 1);
    }
    return at <= data.len ? at : 0;
}
