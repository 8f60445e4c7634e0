/* A request and its response, as the parts of the HTTP server hand them to each other. */
#pragma once

#include "base/buf.h"

/* The request headers that somebody reads. */
typedef enum HttpHeader {
    HTTP_HEADER_HOST,
    HTTP_HEADER_ORIGIN,
    HTTP_HEADER_AUTHORIZATION,
    HTTP_HEADER_ACCEPT,
    HTTP_HEADER_ACCEPT_ENCODING,
    HTTP_HEADER_UPGRADE,
    HTTP_HEADER_WEBSOCKET_KEY,
    HTTP_HEADER_WEBSOCKET_VERSION,
    HTTP_HEADER_COUNT,
} HttpHeader;

typedef struct HttpRequest {
    Slice base_path, path;            /* path: what follows the base path */
    Slice headers[HTTP_HEADER_COUNT]; /* empty = absent; repeated ones are joined by commas */
    bool is_secure;                   /* it came over TLS */
} HttpRequest;

typedef struct HttpResponse {
    unsigned status;
    const char *type;
    Buf headers; /* whole lines */
    Buf body;
} HttpResponse;
