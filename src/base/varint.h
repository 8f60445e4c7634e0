/* Numbers of 7 bits a byte, the lowest first. A set top bit says that another byte follows. */
#pragma once

#include "base/buf.h"
#include "base/status.h"

enum { VARINT_BYTES_MAX = 10 };

void varint_write(Buf *out, uint64_t value);
/* Moves *rest on. ERR_CORRUPT: the number is cut off, or has more than 64 bits. */
MUST_CHECK Status varint_read(Slice *rest, uint64_t *out_value);
