/* What is written of any bytes, is read back. Reading any bytes keeps its limit. */
#include "base/assert.h"
#include "proto/gzip.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len) {
    Buf packed = {0}, again = {0};
    gzip_write(&packed, slice_from(bytes, len));
    ASSERT(gzip_read(buf_slice(&packed), len, &again) == OK);
    ASSERT(slice_equal(buf_slice(&again), slice_from(bytes, len)));
    buf_clear(&again);
    if (gzip_read(slice_from(bytes, len), 4096, &again) == OK)
        ASSERT(again.len <= 4096);
    buf_done(&packed);
    buf_done(&again);
    return 0;
}
