/* S3Parser: reads the HTTP requests of one connection: a head, then the payload of its body between
 * its framing. No I/O. After a refusal it takes no more input. */
#pragma once

#include <llhttp.h>

#include "base/vec.h"
#include "front/s3/s3_request.h"

/* A request beyond one of these is refused. */
enum {
    S3_HEAD_BYTES_MAX = 32 * 1024, /* with the URL; also the framing between two chunks */
    S3_URL_BYTES_MAX = 16 * 1024,
    S3_HEADERS_MAX = 256,
};

typedef struct S3Head {
    bool has_method; /* false: S3 has no such method */
    S3Method method;
    Slice url;
    ObjectPairs headers; /* as S3Request.sent_headers */
    bool is_http_1_0, keeps_alive;
    bool has_length;
    uint64_t length;
} S3Head;

typedef enum S3ParserState {
    PARSER_IDLE,
    PARSER_HEAD,
    PARSER_BODY,    /* with a Content-Length */
    PARSER_CHUNKED, /* a body in HTTP's chunks */
    PARSER_FAILED,
} S3ParserState;

typedef struct S3ParsedField {
    size_t name_at, value_at; /* in text */
} S3ParsedField;

/* It must not move. */
typedef struct S3Parser {
    S3ParserState state;
    uint64_t payload_left; /* of the body, or of the current chunk */
    /* Private from here on. */
    llhttp_t llhttp;
    Buf text; /* the URL, then names and values */
    VEC(S3ParsedField) fields;
    size_t framing_bytes; /* of this head, or since the last payload */
    Slice line_end;       /* what is still expected behind a chunk */
    char last_byte;       /* of a head or of framing */
    uint64_t version;     /* the last 8 bytes of the request line so far */
    bool has_request_line;
    bool is_in_name;
    S3Fault refusal; /* by a callback */
} S3Parser;

/* Allocates nothing. */
void s3_parser_init(S3Parser *parser);
void s3_parser_done(S3Parser *parser);

/* The memory that it has allocated. */
static inline size_t s3_parser_size(const S3Parser *parser) {
    return parser->text.cap + parser->fields.cap * sizeof(S3ParsedField);
}

static inline bool s3_parser_is_in_body(const S3Parser *parser) {
    return parser->state == PARSER_BODY || parser->state == PARSER_CHUNKED;
}

/* All three take bytes off the front of *input, which is not empty. */

/* True: the head has ended, or is refused, and s3_parser_end_head is to be called. */
bool s3_parser_take_head(S3Parser *parser, Slice *input);
/* In a body, while payload_left is 0. False: the framing is malformed. */
MUST_CHECK bool s3_parser_take_framing(S3Parser *parser, Slice *input);
/* len: at most payload_left. */
void s3_parser_take_payload(S3Parser *parser, Slice *input, size_t len);

/* Copies the head into arena. After a refusal, out_head may be incomplete. */
S3Fault s3_parser_end_head(S3Parser *parser, Arena *arena, S3Head *out_head);
/* Gives up on the request that is arriving. */
void s3_parser_fail(S3Parser *parser, S3Fault refusal);
