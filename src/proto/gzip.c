#include "proto/gzip.h"

#include <zlib.h>

#include "base/assert.h"

/* deflateInit2 gets the largest window, and 16 more asks for gzip's header and trailer. */
enum { WINDOW_BITS = 15 + 16, MEMORY_LEVEL = 8 };

void gzip_write(Buf *out, Slice plain) {
    z_stream z = {0};
    ASSERT(plain.len <= UINT32_MAX / 2);
    int result = deflateInit2(&z, Z_DEFAULT_COMPRESSION, Z_DEFLATED, WINDOW_BITS, MEMORY_LEVEL,
                              Z_DEFAULT_STRATEGY);
    ASSERT(result == Z_OK);
    size_t room = deflateBound(&z, plain.len);
    z.next_in = (Bytef *)plain.ptr;
    z.avail_in = (uInt)plain.len;
    z.next_out = (Bytef *)buf_reserve(out, room);
    z.avail_out = (uInt)room;
    result = deflate(&z, Z_FINISH);
    ASSERT(result == Z_STREAM_END);
    out->len += z.total_out;
    (void)deflateEnd(&z);
}

Status gzip_read(Slice packed, size_t bytes_max, Buf *out) {
    z_stream z = {0};
    ASSERT(packed.len <= UINT32_MAX);
    ASSERT(bytes_max <= UINT32_MAX);
    int result = inflateInit2(&z, WINDOW_BITS);
    ASSERT(result == Z_OK);
    z.next_in = (Bytef *)packed.ptr;
    z.avail_in = (uInt)packed.len;
    z.next_out = (Bytef *)buf_reserve(out, bytes_max + 1); /* zlib refuses NULL */
    z.avail_out = (uInt)bytes_max;
    bool is_whole = inflate(&z, Z_FINISH) == Z_STREAM_END;
    if (is_whole)
        out->len += z.total_out;
    (void)inflateEnd(&z);
    return is_whole ? OK : ERR_SYNTAX;
}
