/* Nonce: what a server asks a connection to sign, so that it proves to have a key without showing
 * it. It follows from the connection's number and a secret, so that nothing is kept for each. */
#pragma once

#include <stdint.h>

#include "base/slice.h"

enum { NONCE_LEN = 15, NONCE_SECRET_BYTES = 32 };

typedef struct NonceSecret {
    uint8_t bytes[NONCE_SECRET_BYTES];
} NonceSecret;

void nonce_secret_new(NonceSecret *out);

/* out: text, not terminated. Connections of one secret have different numbers. */
void nonce_write(const NonceSecret *secret, uint64_t connection, char out[NONCE_LEN]);

/* Whether text is a public nkey of a kind that signs. */
bool nonce_is_signing_key(Slice text);
/* Whether the owner of public_key made signature (base64) of nonce. About 0.1 ms. */
bool nonce_is_signed(Slice nonce, Slice signature, Slice public_key);
