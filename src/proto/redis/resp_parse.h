/* Requests of the Redis protocol: arrays of bulk strings, and inline commands. */
#pragma once

#include "base/buf.h"
#include "base/vec.h"

enum {
    RESP_INLINE_BYTES_MAX = 64 * 1024,
    RESP_ARGS_MAX = 1024 * 1024,
    /* Before its login, a client may send only so much in one request. */
    RESP_STRANGER_ARGS_MAX = 10,
    RESP_STRANGER_BYTES_MAX = 16 * 1024,
};

/* It remembers how much of an unfinished request is checked, so that a long one is not read again
 * with each part. The owner zeroes it and sets the first two, which it may change at any time. */
typedef struct RespParser {
    size_t bytes_max; /* of a whole request */
    bool is_stranger;
    size_t checked;   /* private */
    size_t args_left; /* private */
} RespParser;

/* One serves any number of parsers in turn. Zeroed, it is empty. */
typedef struct RespRequest {
    VEC(Slice) args; /* They point into the input, or into text. There may be none. */
    size_t size;
    Buf text;
} RespRequest;

typedef enum RespParse {
    RESP_PARSED,    /* The request is whole, and has size bytes. */
    RESP_MORE,      /* It has at least size bytes. The next call gets the same bytes and more. */
    RESP_MALFORMED, /* Nothing more can be read. The request's text is the error. */
    RESP_TOO_LARGE, /* It is refused in the same way. */
} RespParse;

/* This reads the request that data begins with. data is not empty. */
RespParse resp_parse(RespParser *parser, Slice data, RespRequest *out);
void resp_request_done(RespRequest *request);

/* This reads an integer as Redis does: without a plus sign or leading zeros. */
bool resp_parse_integer(Slice text, int64_t *out_value);

/* This measures the reply that data begins with. 0 means that it is cut off or malformed. */
size_t resp_reply_size(Slice data);
