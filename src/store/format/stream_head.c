#include "store/format/stream_head.h"

#include "base/varint.h"

static bool skip_bytes(Slice *from) {
    uint64_t len;
    if (varint_read(from, &len) != OK || len > from->len)
        return false;
    *from = slice_from_at(*from, len);
    return true;
}

bool stream_head_read_clock(Slice state, int64_t *out_clock_ns) {
    uint64_t version, created, clock;

    if (varint_read(&state, &version) != OK || version == 0 || version > STREAM_STATE_VERSION)
        return false;
    if (version > STREAM_STATE_WITHOUT_LAYOUT && !skip_bytes(&state))
        return false;
    if (!skip_bytes(&state) || varint_read(&state, &created) != OK ||
        varint_read(&state, &clock) != OK)
        return false;
    *out_clock_ns = (int64_t)(clock >> 1) ^ -(int64_t)(clock & 1); /* the lowest bit is the sign */
    return true;
}
