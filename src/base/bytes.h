/* Numbers and slices as bytes, at any address. A number has its low bytes first. */
#pragma once

#include <stdint.h>

#include "base/buf.h"
#include "base/slice.h"

static inline void bytes_put_u32(void *to, uint32_t value) {
    unsigned char *at = to;
    for (unsigned i = 0; i < sizeof value; i++)
        at[i] = (unsigned char)(value >> (8 * i));
}

static inline uint32_t bytes_get_u32(const void *from) {
    const unsigned char *at = from;
    uint32_t value = 0;
    for (unsigned i = 0; i < sizeof value; i++)
        value |= (uint32_t)at[i] << (8 * i);
    return value;
}

static inline void bytes_put_u64(void *to, uint64_t value) {
    bytes_put_u32(to, (uint32_t)value);
    bytes_put_u32((char *)to + 4, (uint32_t)(value >> 32));
}

static inline uint64_t bytes_get_u64(const void *from) {
    return bytes_get_u32(from) | (uint64_t)bytes_get_u32((const char *)from + 4) << 32;
}

static inline void bytes_append_u32(Buf *out, uint32_t value) {
    bytes_put_u32(buf_reserve(out, sizeof value), value);
    out->len += sizeof value;
}

static inline void bytes_append_u64(Buf *out, uint64_t value) {
    bytes_put_u64(buf_reserve(out, sizeof value), value);
    out->len += sizeof value;
}

/* Takes a number off the front of *from. False: it is too short. */
static inline bool bytes_cut_u32(Slice *from, uint32_t *out_value) {
    if (from->len < sizeof *out_value)
        return false;
    *out_value = bytes_get_u32(from->ptr);
    *from = slice_from_at(*from, sizeof *out_value);
    return true;
}

/* Returns the end of the copy. */
static inline char *bytes_put(char *to, Slice slice) {
    if (slice.len)
        memcpy(to, slice.ptr, slice.len);
    return to + slice.len;
}

/* Returns the copy, and moves *to behind it. */
static inline Slice bytes_keep(char **to, Slice slice) {
    const Slice copy = slice_from(*to, slice.len);
    *to = bytes_put(*to, slice);
    return copy;
}

/* -1: c is no hexadecimal digit. */
static inline int hex_digit_value(int c) {
    if (c >= '0' && c <= '9')
        return c - '0';
    c |= 0x20;
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}
