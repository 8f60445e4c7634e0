/* HttpGet: one document from a web server. Blocks: on an offload thread, or at a start. */
#pragma once

#include "base/buf.h"
#include "tls/tls_context.h"

/* http:// or https://, whose certificate has to be good in the eyes of tls; NULL: of the system.
 * The body is appended. ERR_IO, and ERR_NOT_FOUND for status 404: out_error says why. */
MUST_CHECK Status http_get(const char *url, const TlsContext *tls, size_t bytes_max, int timeout_s,
                           Buf *out_body, Buf *out_error);
