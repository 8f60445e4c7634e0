#include "proto/redis/resp_write.h"

#include "proto/redis/redis_double.h"

enum { HEAD_BYTES_MAX = 1 + 20 + 2 };

static void write_head(Buf *buf, char type, uint64_t number) {
    char *to = buf_reserve(buf, HEAD_BYTES_MAX);
    const size_t digits = u64_to_decimal(number, to + 1);

    to[0] = type;
    to[1 + digits] = '\r';
    to[2 + digits] = '\n';
    buf->len += digits + 3;
}

/* A line may quote a client's text, which must not end it early. */
static void end_line(Buf *buf, size_t start) {
    for (char *at = buf->ptr + start; at < buf->ptr + buf->len; at++)
        if (*at == '\r' || *at == '\n')
            *at = ' ';
    buf_append_lit(buf, "\r\n");
}

static void write_line(Buf *buf, char type, Slice text) {
    const size_t start = buf->len;

    buf_append_char(buf, type);
    buf_append(buf, text);
    end_line(buf, start);
}

void resp_write_ok(RespOut out) {
    buf_append_lit(out.buf, "+OK\r\n");
}

void resp_write_simple(RespOut out, Slice text) {
    write_line(out.buf, '+', text);
}

void resp_write_error(RespOut out, Slice text) {
    write_line(out.buf, '-', text);
}

void resp_write_errorf(RespOut out, const char *format, ...) {
    const size_t start = out.buf->len;
    va_list args;

    buf_append_char(out.buf, '-');
    va_start(args, format);
    buf_vprintf(out.buf, format, args);
    va_end(args);
    end_line(out.buf, start);
}

void resp_write_integer(RespOut out, int64_t value) {
    buf_append_char(out.buf, ':');
    buf_append_i64(out.buf, value);
    buf_append_lit(out.buf, "\r\n");
}

void resp_write_double(RespOut out, double value) {
    Buf text = {0};

    redis_double_write(&text, value);
    if (out.is_resp3)
        write_line(out.buf, ',', buf_slice(&text));
    else
        resp_write_bulk(out, buf_slice(&text));
    buf_done(&text);
}

void resp_write_bulk(RespOut out, Slice bytes) {
    (void)buf_reserve(out.buf, HEAD_BYTES_MAX + bytes.len + 2);
    write_head(out.buf, '$', bytes.len);
    buf_append(out.buf, bytes);
    buf_append_lit(out.buf, "\r\n");
}

void resp_write_verbatim(RespOut out, Slice text) {
    const Slice format = out.is_resp3 ? LIT("txt:") : LIT("");

    write_head(out.buf, out.is_resp3 ? '=' : '$', format.len + text.len);
    buf_append(out.buf, format);
    buf_append(out.buf, text);
    buf_append_lit(out.buf, "\r\n");
}

void resp_write_null(RespOut out) {
    buf_append(out.buf, out.is_resp3 ? LIT("_\r\n") : LIT("$-1\r\n"));
}

void resp_write_null_array(RespOut out) {
    buf_append(out.buf, out.is_resp3 ? LIT("_\r\n") : LIT("*-1\r\n"));
}

void resp_write_array(RespOut out, size_t count) {
    write_head(out.buf, '*', count);
}

void resp_write_set(RespOut out, size_t count) {
    write_head(out.buf, out.is_resp3 ? '~' : '*', count);
}

void resp_write_push(RespOut out, size_t count) {
    write_head(out.buf, out.is_resp3 ? '>' : '*', count);
}

void resp_write_map(RespOut out, size_t pairs) {
    write_head(out.buf, out.is_resp3 ? '%' : '*', out.is_resp3 ? pairs : 2 * pairs);
}
