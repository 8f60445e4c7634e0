#include "proto/nkey.h"

#include <string.h>

#include <openssl/evp.h>
#include <sodium.h>

#include "base/crc16.h"

/* prefix, key, CRC16 with the low byte first; seeds have a prefix of two bytes, the first five bits
 * of which say that they are secret */
enum { RAW_BYTES = 1 + NKEY_BYTES + 2, RAW_SEED_BYTES = RAW_BYTES + 1, SEED_PREFIX = 18 << 3 };

static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";

void nkey_write_public(NkeyKind kind, const uint8_t key[NKEY_BYTES], char out[NKEY_TEXT_LEN + 1]) {
    uint8_t raw[RAW_BYTES];
    uint64_t bits = 0;
    unsigned held = 0;
    size_t n = 0;

    raw[0] = (uint8_t)kind;
    memcpy(raw + 1, key, NKEY_BYTES);
    uint16_t crc = crc16(raw, 1 + NKEY_BYTES);
    raw[RAW_BYTES - 2] = (uint8_t)crc;
    raw[RAW_BYTES - 1] = (uint8_t)(crc >> 8);
    for (size_t i = 0; i < RAW_BYTES; i++) {
        bits = bits << 8 | raw[i];
        for (held += 8; held >= 5; held -= 5)
            out[n++] = alphabet[bits >> (held - 5) & 31];
    }
    out[n] = '\0';
}

Status nkey_public_of_seed(NkeyKind kind, const uint8_t seed[NKEY_BYTES],
                           char out[NKEY_TEXT_LEN + 1]) {
    uint8_t key[NKEY_BYTES], secret[crypto_sign_SECRETKEYBYTES];
    /* Every server needs an id, also where OpenSSL offers no Ed25519 (FIPS). */
    bool is_good = crypto_sign_seed_keypair(key, secret, seed) == 0;

    sodium_memzero(secret, sizeof secret);
    if (!is_good)
        return ERR_UNSUPPORTED;
    nkey_write_public(kind, key, out);
    return OK;
}

/* out has room for all that text holds. False: not base32, bits left over, or the CRC does not fit.
 */
static bool read_raw(Slice text, uint8_t *out, size_t len) {
    uint64_t bits = 0;
    unsigned held = 0;
    size_t n = 0;

    for (size_t i = 0; i < text.len; i++) {
        const char *digit = text.ptr[i] != '\0' ? strchr(alphabet, text.ptr[i]) : NULL;
        if (digit == NULL)
            return false;
        bits = bits << 5 | (uint64_t)(digit - alphabet);
        held += 5;
        if (held >= 8) {
            held -= 8;
            out[n++] = (uint8_t)(bits >> held);
        }
    }
    if (n != len || (bits & ((1u << held) - 1)) != 0)
        return false;
    uint16_t crc = crc16(out, len - 2);
    return out[len - 2] == (crc & 255) && out[len - 1] == crc >> 8;
}

Status nkey_parse_public(Slice text, NkeyKind kind, uint8_t out_key[NKEY_BYTES]) {
    uint8_t raw[RAW_BYTES];

    if (text.len != NKEY_TEXT_LEN || !read_raw(text, raw, sizeof raw) || raw[0] != kind)
        return ERR_SYNTAX;
    memcpy(out_key, raw + 1, NKEY_BYTES);
    return OK;
}

Status nkey_parse_seed(Slice text, NkeyKind kind, uint8_t out_seed[NKEY_BYTES]) {
    uint8_t raw[RAW_SEED_BYTES];
    bool is_good = text.len == NKEY_SEED_TEXT_LEN && read_raw(text, raw, sizeof raw) &&
                   (raw[0] & 0xF8) == SEED_PREFIX &&
                   (unsigned)((raw[0] & 7) << 5 | raw[1] >> 3) == (unsigned)kind;

    if (is_good)
        memcpy(out_seed, raw + 2, NKEY_BYTES);
    explicit_bzero(raw, sizeof raw);
    return is_good ? OK : ERR_SYNTAX;
}

/* As people copy it: in small letters, too. */
static bool is_digit(char c) {
    bool is_small = c >= 'a' && c <= 'z';
    return c != '\0' && strchr(alphabet, is_small ? c - 0x20 : c) != NULL;
}

bool nkey_looks_secret(Slice text) {
    size_t digits = 0;
    text = slice_trim(text);
    while (digits < text.len && is_digit(text.ptr[digits]))
        digits++;
    return digits > NKEY_BYTES && (text.ptr[0] == 'S' || text.ptr[0] == 's');
}

bool nkey_verify(const uint8_t key[NKEY_BYTES], Slice message,
                 const uint8_t signature[NKEY_SIGNATURE_BYTES]) {
    EVP_PKEY *public = EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, key, NKEY_BYTES);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool is_good = public != NULL && context != NULL &&
                   EVP_DigestVerifyInit(context, NULL, NULL, NULL, public) == 1 &&
                   EVP_DigestVerify(context, signature, NKEY_SIGNATURE_BYTES,
                                    (const unsigned char *)message.ptr, message.len) == 1;

    EVP_MD_CTX_free(context);
    EVP_PKEY_free(public);
    return is_good;
}

Status nkey_sign(const uint8_t seed[NKEY_BYTES], Slice message,
                 uint8_t out_signature[NKEY_SIGNATURE_BYTES]) {
    EVP_PKEY *pair = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, seed, NKEY_BYTES);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    size_t len = NKEY_SIGNATURE_BYTES;
    bool is_good = pair != NULL && context != NULL &&
                   EVP_DigestSignInit(context, NULL, NULL, NULL, pair) == 1 &&
                   EVP_DigestSign(context, out_signature, &len, (const unsigned char *)message.ptr,
                                  message.len) == 1;

    EVP_MD_CTX_free(context);
    EVP_PKEY_free(pair);
    return is_good ? OK : ERR_UNSUPPORTED;
}
