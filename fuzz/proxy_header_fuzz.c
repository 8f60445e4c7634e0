/* Any bytes: a header lies within them, and is not taken before its last byte has come. */
#include <assert.h>

#include "proto/proxy_header.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    ProxyHeader header;
    const char *why = NULL;
    Status status = proxy_header_parse(slice_from(data, size), &why, &header);
    assert((status == ERR_SYNTAX) == (why != NULL));
    assert(status != ERR_AGAIN || size < PROXY_HEADER_BYTES_MAX);
    if (status != OK || header.len == 0)
        return 0;
    assert(header.len <= size);
    assert(header.ip[strspn(header.ip, "0123456789abcdef.:")] == 0);
    assert(proxy_header_parse(slice_from(data, header.len - 1), &why, &header) == ERR_AGAIN);
    return 0;
}
