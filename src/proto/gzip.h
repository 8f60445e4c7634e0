/* Gzip (RFC 1952): one member, written or read at once. */
#pragma once

#include "base/buf.h"
#include "base/status.h"

/* Appends plain in its compressed form. O(length). */
void gzip_write(Buf *out, Slice plain);
/* Appends what packed holds. ERR_SYNTAX: it is damaged, or holds more than bytes_max. */
MUST_CHECK Status gzip_read(Slice packed, size_t bytes_max, Buf *out);
