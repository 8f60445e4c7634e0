/* Nkey: Ed25519 keys as text: base32 of a prefix that says whose key it is, the 32 bytes, and a
 * CRC16. The text of a secret, a seed, begins with S, then the letter of its public key. */
#pragma once

#include <stdint.h>

#include "base/slice.h"

/* The first letter of the text. */
typedef enum NkeyKind {
    NKEY_SERVER = 13 << 3,   /* N */
    NKEY_CLUSTER = 2 << 3,   /* C */
    NKEY_OPERATOR = 14 << 3, /* O */
    NKEY_ACCOUNT = 0,        /* A */
    NKEY_USER = 20 << 3,     /* U */
    NKEY_CURVE = 23 << 3,    /* X: an X25519 key, for sealed boxes */
} NkeyKind;

enum { NKEY_BYTES = 32, NKEY_TEXT_LEN = 56, NKEY_SEED_TEXT_LEN = 58, NKEY_SIGNATURE_BYTES = 64 };

/* The public key that belongs to 32 random bytes; out is zero-terminated. ERR_UNSUPPORTED when the
 * crypto library refuses. */
MUST_CHECK Status nkey_public_of_seed(NkeyKind kind, const uint8_t seed[NKEY_BYTES],
                                      char out[NKEY_TEXT_LEN + 1]);

void nkey_write_public(NkeyKind kind, const uint8_t key[NKEY_BYTES], char out[NKEY_TEXT_LEN + 1]);

/* ERR_SYNTAX: not such a text, another kind, or the checksum does not fit. */
MUST_CHECK Status nkey_parse_public(Slice text, NkeyKind kind, uint8_t out_key[NKEY_BYTES]);
static inline bool nkey_is_public(Slice text, NkeyKind kind) {
    uint8_t key[NKEY_BYTES];
    return nkey_parse_public(text, kind, key) == OK;
}

/* This parses a secret in the same way. The caller overwrites it after use. */
MUST_CHECK Status nkey_parse_seed(Slice text, NkeyKind kind, uint8_t out_seed[NKEY_BYTES]);

/* Somebody may have put a secret where a public key belongs: such a text is never to be shown. */
bool nkey_looks_secret(Slice text);

/* Whether the owner of that key signed message. About 0.1 ms. */
bool nkey_verify(const uint8_t key[NKEY_BYTES], Slice message,
                 const uint8_t signature[NKEY_SIGNATURE_BYTES]);
/* ERR_UNSUPPORTED when the crypto library refuses. */
MUST_CHECK Status nkey_sign(const uint8_t seed[NKEY_BYTES], Slice message,
                            uint8_t out_signature[NKEY_SIGNATURE_BYTES]);
