#include "base/varint.h"

void varint_write(Buf *out, uint64_t value) {
    char *to = buf_reserve(out, VARINT_BYTES_MAX);
    size_t n = 0;
    for (; value >= 0x80; value >>= 7)
        to[n++] = (char)(value | 0x80);
    to[n++] = (char)value;
    out->len += n;
}

Status varint_read(Slice *rest, uint64_t *out_value) {
    uint64_t value = 0;
    for (size_t i = 0; i < rest->len && i < VARINT_BYTES_MAX; i++) {
        uint8_t byte = (uint8_t)rest->ptr[i];
        if (i == VARINT_BYTES_MAX - 1 && byte > 1)
            return ERR_CORRUPT;
        value |= (uint64_t)(byte & 0x7f) << (7 * i);
        if (!(byte & 0x80)) {
            *out_value = value;
            *rest = slice_from_at(*rest, i + 1);
            return OK;
        }
    }
    return ERR_CORRUPT;
}
