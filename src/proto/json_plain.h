/* The bytes of a JSON string that stand for themselves. */
#pragma once

#include <endian.h>
#include <stdint.h>
#include <string.h>

#include "base/slice.h"

#define EACH_BYTE(c) (UINT64_MAX / 0xff * (c))

/* The top bit of the lowest byte that is not ASCII, or is a control character, quote or backslash;
 * 0 if there is none. A byte below the one that is subtracted from it sets its top bit. */
static inline uint64_t json_stops(uint64_t word) {
    return (word | (word - EACH_BYTE(' ')) | ((word ^ EACH_BYTE('"')) - EACH_BYTE(1)) |
            ((word ^ EACH_BYTE('\\')) - EACH_BYTE(1))) &
           EACH_BYTE(0x80);
}

/* How many bytes at the beginning are ASCII and no control character, quote or backslash. */
static inline size_t json_plain_len(Slice text) {
    size_t len = 0;
    for (uint64_t word; text.len - len >= sizeof word; len += sizeof word) {
        memcpy(&word, text.ptr + len, sizeof word);
        const uint64_t stops = json_stops(le64toh(word));
        if (stops) /* a borrow reaches only the bytes behind the first stop */
            return len + (size_t)__builtin_ctzll(stops) / 8;
    }
    for (unsigned char c; len < text.len; len++)
        if ((c = (unsigned char)text.ptr[len]) < ' ' || c >= 0x80 || c == '"' || c == '\\')
            break;
    return len;
}
