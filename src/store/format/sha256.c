#include "store/format/sha256.h"

#include <sodium.h>

void sha256(Slice bytes, uint8_t out_hash[SHA256_BYTES]) {
    (void)crypto_hash_sha256(out_hash, (const unsigned char *)bytes.ptr, bytes.len);
}
