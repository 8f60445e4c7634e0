#include "takeover/nats_key.h"

#include <assert.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/mem.h"

enum {
    TAG_BYTES = 16,
    AES_NONCE_BYTES = 16,
    CHACHA_NONCE_BYTES = 24,
    CHACHA_PREFIX_BYTES = 16, /* of the nonce: goes into the key */
    CHACHA_BLOCK_BYTES = 64,
    CHACHA_IV_BYTES = 16, /* as OpenSSL takes it: counter and nonce */
};
static_assert((int)CHACHA_NONCE_BYTES == (int)NATS_NONCE_BYTES_MAX, "the longest nonce");

typedef EVP_CIPHER_CTX Context;
DEFINE_CLEANUP(Context, EVP_CIPHER_CTX_free)

static size_t nonce_bytes(CipherKind kind) {
    return kind == CIPHER_AES ? AES_NONCE_BYTES : CHACHA_NONCE_BYTES;
}

/* HChaCha20: the state that ChaCha20 reaches, of which the first and last row are the key. OpenSSL
 * gives that state with the one it began from added. */
static bool derive_chacha_key(const uint8_t *seed, const uint8_t *prefix,
                              uint8_t out_key[NATS_SEED_BYTES]) {
    static const char first_row[] = "expand 32-byte k";
    static const uint8_t zeros[CHACHA_BLOCK_BYTES];
    uint8_t state[CHACHA_BLOCK_BYTES];
    int len;
    CLEANUP(EVP_CIPHER_CTX_free) Context *context = EVP_CIPHER_CTX_new();
    if (!context || EVP_EncryptInit_ex(context, EVP_chacha20(), NULL, seed, prefix) != 1 ||
        EVP_EncryptUpdate(context, state, &len, zeros, sizeof zeros) != 1)
        return false;
    for (size_t at = 0; at < CHACHA_PREFIX_BYTES; at += sizeof(uint32_t)) {
        const uint8_t *last_row = state + CHACHA_BLOCK_BYTES - CHACHA_PREFIX_BYTES;
        bytes_put_u32(out_key + at, bytes_get_u32(state + at) - bytes_get_u32(first_row + at));
        bytes_put_u32(out_key + CHACHA_PREFIX_BYTES + at,
                      bytes_get_u32(last_row + at) - bytes_get_u32(prefix + at));
    }
    OPENSSL_cleanse(state, sizeof state);
    return true;
}

/* ---- small files ---- */

static bool init_seal(Context *context, CipherKind kind, const uint8_t *seed,
                      const uint8_t *nonce) {
    if (kind == CIPHER_AES)
        return EVP_DecryptInit_ex(context, EVP_aes_256_gcm(), NULL, NULL, NULL) == 1 &&
               EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_IVLEN, AES_NONCE_BYTES, NULL) == 1 &&
               EVP_DecryptInit_ex(context, NULL, NULL, seed, nonce) == 1;
    uint8_t key[NATS_SEED_BYTES], rest[12] = {0};
    memcpy(rest + 4, nonce + CHACHA_PREFIX_BYTES, CHACHA_NONCE_BYTES - CHACHA_PREFIX_BYTES);
    bool is_done = derive_chacha_key(seed, nonce, key) &&
                   EVP_DecryptInit_ex(context, EVP_chacha20_poly1305(), NULL, key, rest) == 1;
    OPENSSL_cleanse(key, sizeof key);
    return is_done;
}

/* sealed: nonce, what it hides, tag. to: as long as what it hides. */
static bool unseal(CipherKind kind, const uint8_t *seed, Slice sealed, uint8_t *to) {
    size_t nonce_len = nonce_bytes(kind);
    if (sealed.len < nonce_len + TAG_BYTES)
        return false;
    const uint8_t *bytes = (const uint8_t *)sealed.ptr;
    size_t len = sealed.len - nonce_len - TAG_BYTES;
    uint8_t tag[TAG_BYTES];
    int written = 0;
    memcpy(tag, bytes + nonce_len + len, sizeof tag);
    CLEANUP(EVP_CIPHER_CTX_free) Context *context = EVP_CIPHER_CTX_new();
    return context && len <= INT32_MAX && init_seal(context, kind, seed, bytes) &&
           EVP_DecryptUpdate(context, to, &written, bytes + nonce_len, (int)len) == 1 &&
           EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, TAG_BYTES, tag) == 1 &&
           EVP_DecryptFinal_ex(context, to + written, &written) == 1;
}

static bool try_key(CipherKind kind, Slice secret, Slice account, Slice context, Slice sealed,
                    NatsKey *out_key) {
    uint8_t wrapper[NATS_SEED_BYTES];
    unsigned len = sizeof wrapper;
    Buf about = {0};
    if (sealed.len != nonce_bytes(kind) + NATS_SEED_BYTES + TAG_BYTES)
        return false;
    buf_append(&about, account);
    buf_append(&about, context);
    HMAC(EVP_sha256(), secret.ptr, (int)secret.len, (const unsigned char *)about.ptr, about.len,
         wrapper, &len);
    buf_done(&about);
    NatsKey key = {.kind = kind};
    bool is_right = unseal(kind, wrapper, sealed, key.seed);
    OPENSSL_cleanse(wrapper, sizeof wrapper);
    if (is_right) {
        memcpy(key.nonce, sealed.ptr, nonce_bytes(kind));
        *out_key = key;
    }
    nats_key_forget(&key);
    return is_right;
}

Status nats_key_open(const CipherOptions *options, Slice account, Slice context, Slice sealed,
                     NatsKey *out_key) {
    const Slice secrets[] = {options->key, options->key_before};
    for (size_t i = 0; i < 2; i++)
        if (secrets[i].len &&
            (try_key(CIPHER_CHACHA, secrets[i], account, context, sealed, out_key) ||
             try_key(CIPHER_AES, secrets[i], account, context, sealed, out_key)))
            return OK;
    return ERR_DENIED;
}

Status nats_key_unseal(const NatsKey *key, Buf *file) {
    if (key->kind == CIPHER_NONE)
        return OK;
    uint8_t *plain = mem_alloc(file->len + 1);
    bool is_whole = unseal(key->kind, key->seed, buf_slice(file), plain);
    if (is_whole) {
        size_t len = file->len - nonce_bytes(key->kind) - TAG_BYTES;
        buf_clear(file);
        buf_append_bytes(file, plain, len);
    }
    mem_free(plain);
    return is_whole ? OK : ERR_CORRUPT;
}

/* ---- blocks ---- */

static bool init_stream(Context *context, const NatsKey *key) {
    if (key->kind == CIPHER_AES)
        return EVP_DecryptInit_ex(context, EVP_aes_256_ctr(), NULL, key->seed, key->nonce) == 1;
    uint8_t seed[NATS_SEED_BYTES], start[CHACHA_IV_BYTES] = {0};
    size_t rest = CHACHA_NONCE_BYTES - CHACHA_PREFIX_BYTES;
    memcpy(start + CHACHA_IV_BYTES - rest, key->nonce + CHACHA_PREFIX_BYTES, rest);
    bool is_done = derive_chacha_key(key->seed, key->nonce, seed) &&
                   EVP_DecryptInit_ex(context, EVP_chacha20(), NULL, seed, start) == 1;
    OPENSSL_cleanse(seed, sizeof seed);
    return is_done;
}

Status nats_key_decrypt(const NatsKey *key, Buf *block) {
    enum { STEP_BYTES = 1 << 20 };
    int written;
    if (key->kind == CIPHER_NONE || block->len == 0)
        return OK;
    CLEANUP(EVP_CIPHER_CTX_free) Context *context = EVP_CIPHER_CTX_new();
    bool is_done = context && init_stream(context, key);
    for (size_t at = 0; is_done && at < block->len; at += STEP_BYTES) {
        size_t n = block->len - at < STEP_BYTES ? block->len - at : STEP_BYTES;
        unsigned char *bytes = (unsigned char *)block->ptr + at;
        is_done = EVP_DecryptUpdate(context, bytes, &written, bytes, (int)n) == 1;
    }
    return is_done ? OK : ERR_MEMORY;
}

void nats_key_forget(NatsKey *key) {
    OPENSSL_cleanse(key, sizeof *key);
}
