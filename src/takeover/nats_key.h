/* NatsKey: undoes the encryption at rest of nats-server's store.
 *
 * Each stream, consumer and block has a random seed, which lies in a key file beside it (meta.key,
 * <n>.key), sealed with HMAC-SHA-256(configured key, account | context). Small files are a nonce
 * and what it seals with the seed; a block is a key stream of seed and the key file's nonce laid
 * over it. "aes": AES-256-GCM with nonces of 16 bytes, blocks in counter mode. "chacha":
 * XChaCha20-Poly1305, blocks XChaCha20. */
#pragma once

#include <stdint.h>

#include "base/buf.h"
#include "store/format/cipher.h"

enum { NATS_SEED_BYTES = 32, NATS_NONCE_BYTES_MAX = 24 };

typedef struct NatsKey {
    CipherKind kind; /* CIPHER_NONE: nothing is encrypted */
    uint8_t seed[NATS_SEED_BYTES], nonce[NATS_NONCE_BYTES_MAX];
} NatsKey;

/* sealed: the key file. context: "<stream>", "<stream>.<consumer>" or "<stream>:<block>". Either
 * key and either kind of options may be the right one. ERR_DENIED: none is. */
MUST_CHECK Status nats_key_open(const CipherOptions *options, Slice account, Slice context,
                                Slice sealed, NatsKey *out_key);
/* Replaces what a small file held by what it says; nothing happens without encryption. ERR_CORRUPT.
 */
MUST_CHECK Status nats_key_unseal(const NatsKey *key, Buf *file);
/* This replaces a block by what it says. It can fail with ERR_MEMORY. */
MUST_CHECK Status nats_key_decrypt(const NatsKey *key, Buf *block);
/* Leaves nothing of it in memory. */
void nats_key_forget(NatsKey *key);
