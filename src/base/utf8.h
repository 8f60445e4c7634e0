/* UTF-8: runes to bytes and back. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/slice.h"

/* Bytes of the rune that text, which is not empty, begins with; 0 when it is malformed. */
size_t utf8_cut_rune(Slice text, uint32_t *out_rune);
void utf8_append_rune(Buf *out, uint32_t rune);
bool utf8_is_valid(Slice text);
