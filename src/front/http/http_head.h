/* Writes the head of an HTTP response. */
#pragma once

#include "base/buf.h"

/* "Not Found" for 404. */
const char *http_reason(unsigned status);

/* headers: whole lines, beside those of type, date, length and connection. */
void http_head_write(Buf *out, unsigned status, const char *type, Slice headers, size_t body_len,
                     bool keeps_alive);
