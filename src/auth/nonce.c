#include "auth/nonce.h"

#include <string.h>

#include <sodium.h>

#include "base/buf.h"
#include "io/process.h"
#include "proto/base64.h"
#include "proto/nkey.h"

enum { NONCE_BYTES = 11 };

void nonce_secret_new(NonceSecret *out) {
    process_random(out->bytes, sizeof out->bytes);
}

void nonce_write(const NonceSecret *secret, uint64_t connection, char out[NONCE_LEN]) {
    unsigned char hash[crypto_auth_hmacsha256_BYTES];
    Buf text = {0};

    static_assert(sizeof secret->bytes == crypto_auth_hmacsha256_KEYBYTES, "the key of the HMAC");
    (void)crypto_auth_hmacsha256(hash, (const unsigned char *)&connection, sizeof connection,
                                 secret->bytes);
    base64_write_url(&text, slice_from(hash, NONCE_BYTES));
    memcpy(out, text.ptr, NONCE_LEN);
    buf_done(&text);
}

static bool parse_key(Slice text, uint8_t out_key[NKEY_BYTES]) {
    static const NkeyKind kinds[] = {NKEY_USER, NKEY_ACCOUNT, NKEY_SERVER, NKEY_CLUSTER,
                                     NKEY_OPERATOR};
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++)
        if (nkey_parse_public(text, kinds[i], out_key) == OK)
            return true;
    return false;
}

bool nonce_is_signing_key(Slice text) {
    uint8_t key[NKEY_BYTES];
    return parse_key(text, key);
}

bool nonce_is_signed(Slice nonce, Slice signature, Slice public_key) {
    uint8_t key[NKEY_BYTES];
    Buf bytes = {0};
    bool is_good = nonce.len > 0 && parse_key(public_key, key) &&
                   base64_read_url(&bytes, signature) == OK && bytes.len == NKEY_SIGNATURE_BYTES &&
                   nkey_verify(key, nonce, (const uint8_t *)bytes.ptr);
    buf_done(&bytes);
    return is_good;
}
