/* HttpReader: reads the requests of one connection, one at a time. Codec only. */
#pragma once

#include <llhttp.h>

#include "base/status.h"
#include "front/http/http_message.h"

/* It must not move. parser, url and headers tell of a whole request until the next one begins. */
typedef struct HttpReader {
    llhttp_t parser;
    Buf url, header_name, headers[HTTP_HEADER_COUNT];
    Buf *header; /* takes the value that is being read; NULL: nobody wants it */
    bool is_url_too_long;
} HttpReader;

/* Allocates nothing. */
void http_reader_init(HttpReader *reader);
void http_reader_done(HttpReader *reader);

/* Reads up to the end of a request; out_used is always set. ERR_AGAIN: the end has not come yet.
 * ERR_RANGE: the request is whole, but its URL is too long. ERR_SYNTAX: this is not HTTP. */
MUST_CHECK Status http_reader_take(HttpReader *reader, Slice bytes, size_t *out_used);
