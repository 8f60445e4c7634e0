/* Replies of the Redis protocol, in version 2 or 3. Each function appends one reply, or the head of
 * an aggregate whose elements the caller appends. Version 2 gets what Redis sends it instead. */
#pragma once

#include "base/buf.h"

typedef struct RespOut {
    Buf *buf;
    bool is_resp3;
} RespOut;

void resp_write_ok(RespOut out);
/* These three write line ends in the text as blanks. An error begins with its code, as "ERR ". */
void resp_write_simple(RespOut out, Slice text);
void resp_write_error(RespOut out, Slice text);
void resp_write_errorf(RespOut out, const char *format, ...) __attribute__((format(printf, 2, 3)));
void resp_write_integer(RespOut out, int64_t value);
void resp_write_double(RespOut out, double value);
void resp_write_bulk(RespOut out, Slice bytes);
/* The text is for people to read, as that of INFO. */
void resp_write_verbatim(RespOut out, Slice text);
void resp_write_null(RespOut out);
void resp_write_null_array(RespOut out);
void resp_write_array(RespOut out, size_t count);
void resp_write_set(RespOut out, size_t count);
void resp_write_push(RespOut out, size_t count);
void resp_write_map(RespOut out, size_t pairs);
