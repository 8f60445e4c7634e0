#include "front/s3/auth/signing.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>

#include "auth/secret.h"
#include "base/ascii.h"
#include "base/assert.h"
#include "object/digests.h"
#include "proto/base64.h"

static void hmac(const EVP_MD *hash, Slice key, Slice text, uint8_t *out) {
    const uint8_t *result = HMAC(hash, key.len ? key.ptr : "", (int)key.len,
                                 (const uint8_t *)(text.len ? text.ptr : ""), text.len, out, NULL);
    ASSERT(result != NULL);
}

void signing_derive_key(Slice secret, Slice scope, SigningKey4 *out_key) {
    Buf key = {0};
    Slice part;
    buf_append_lit(&key, "AWS4");
    buf_append(&key, secret);
    while (slice_cut(&scope, '/', &part)) {
        hmac(EVP_sha256(), buf_slice(&key), part, out_key->bytes);
        buf_clear(&key);
        buf_append_bytes(&key, out_key->bytes, sizeof out_key->bytes);
    }
    explicit_bzero(key.ptr, key.cap);
    buf_done(&key);
}

void signing_write_v4(Buf *out, const SigningKey4 *key, Slice text) {
    uint8_t mac[SIGNING_HASH_LEN];
    hmac(EVP_sha256(), slice_from(key->bytes, sizeof key->bytes), text, mac);
    digest_write_hex(out, slice_from(mac, sizeof mac));
}

bool signing_matches_v4(const SigningKey4 *key, Slice text, Slice signature) {
    Buf expected = {0};
    signing_write_v4(&expected, key, text);
    const bool matches = secret_equal(buf_slice(&expected), signature);
    buf_done(&expected);
    return matches;
}

bool signing_matches_v2(Slice secret, Slice text, Slice signature) {
    uint8_t mac[SHA_DIGEST_LENGTH];
    Buf expected = {0};
    hmac(EVP_sha1(), secret, text, mac);
    base64_write(&expected, slice_from(mac, sizeof mac));
    const bool matches = secret_equal(buf_slice(&expected), signature);
    buf_done(&expected);
    return matches;
}

void signing_write_sha256(Buf *out, Slice bytes) {
    Digests digests;
    digests_of(bytes, DIGEST_BIT(DIGEST_SHA256), &digests);
    digest_write_hex(out, digests_get(&digests, DIGEST_SHA256));
}

static bool is_unreserved(char c) {
    return (ascii_lower(c) >= 'a' && ascii_lower(c) <= 'z') || (c >= '0' && c <= '9') || c == '-' ||
           c == '.' || c == '_' || c == '~';
}

void signing_write_encoded(Buf *out, Slice text, bool is_path) {
    for (size_t i = 0; i < text.len; i++) {
        if (is_unreserved(text.ptr[i]) || (is_path && text.ptr[i] == '/')) {
            buf_append_char(out, text.ptr[i]);
        } else {
            buf_printf(out, "%%%02X", (uint8_t)text.ptr[i]);
        }
    }
}
