/* The first byte chooses a header, the rest is its value and further lines. What is written of a
 * sampled context is one JSON value. */
#include <stdint.h>

#include "base/assert.h"
#include "proto/json.h"
#include "proto/trace_context.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const char *const names[] = {"uber-trace-id", "X-B3-Sampled", "b3", "traceparent"};
    Buf block = {0}, out = {0};
    size_t end = 0;
    if (size == 0)
        return 0;
    buf_printf(&block, "NATS/1.0\r\n%s: ", names[data[0] % 4]);
    buf_append_bytes(&block, data + 1, size - 1);
    if (trace_context_write_sampled(&out, buf_slice(&block)))
        ASSERT(json_check(buf_slice(&out), &end, false, NULL) == OK);
    ASSERT(end == out.len);
    buf_done(&block);
    buf_done(&out);
    return 0;
}
