/* The bytes of a JSON string that stand for themselves. */
#pragma once

#include <endian.h>
#include <stdint.h>
#include <string.h>

#include "base/slice.h"

/* How many bytes at the beginning are ASCII and no control character, quote or backslash. */
static inline size_t json_plain_len(Slice text) {
    const uint64_t ones = UINT64_MAX / 0xff;
    size_t len = 0;
    for (uint64_t word; text.len - len >= sizeof word; len += sizeof word) {
        memcpy(&word, text.ptr + len, sizeof word);
        word = le64toh(word);
        /* A byte below the one that is subtracted from it sets its top bit. */
        const uint64_t stops = (word | (word - ones * ' ') | ((word ^ ones * '"') - ones) |
                                ((word ^ ones * '\\') - ones)) &
                               ones * 0x80;
        if (stops) /* a borrow reaches only the bytes behind the first stop */
            return len + (size_t)__builtin_ctzll(stops) / 8;
    }
    for (unsigned char c; len < text.len; len++)
        if ((c = (unsigned char)text.ptr[len]) < ' ' || c >= 0x80 || c == '"' || c == '\\')
            break;
    return len;
}
