/* Any bytes as an OCSP response: a repair keeps within them, and what it made needs no other. */
#include <assert.h>
#include <stdint.h>

#include <openssl/err.h>

#include "tls/tls_ocsp_repair.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const Slice der = slice_from(data, size);
    Buf once = {0}, twice = {0};
    Slice signed_part = {0};
    if (tls_ocsp_repair(der, &once, &signed_part)) {
        assert(signed_part.ptr > der.ptr && signed_part.ptr + signed_part.len <= der.ptr + der.len);
        assert(!tls_ocsp_repair(buf_slice(&once), &twice, &signed_part));
    } else {
        assert(signed_part.len == 0);
    }
    buf_done(&once);
    buf_done(&twice);
    ERR_clear_error();
    return 0;
}
