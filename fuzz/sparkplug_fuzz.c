/* Any bytes as a Sparkplug subject and payload: stamping twice is stamping once. */
#include <assert.h>
#include <stddef.h>

#include "proto/sparkplug.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    Buf once = {0}, twice = {0};
    (void)sparkplug_kind(slice_from(data, size));
    sparkplug_stamp(slice_from(data, size), 1234567, &once);
    sparkplug_stamp(buf_slice(&once), 1234567, &twice);
    assert(slice_equal(buf_slice(&once), buf_slice(&twice)));
    buf_done(&once);
    buf_done(&twice);
    return 0;
}
