#include "object/digests.h"

/* OpenSSL 3 deprecates these functions in favour of EVP. But EVP does not expose the state of a
 * SHA-256, and it allocates and takes a lock for each digest. */
#define OPENSSL_SUPPRESS_DEPRECATED
#include <openssl/md5.h>
#include <openssl/sha.h>
#include <zlib.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/mem.h"

struct Hasher {
    DigestSet kinds;
    MD5_CTX md5;
    SHA_CTX sha1;
    SHA256_CTX sha256;
    uint32_t crc32, crc32c;
    uint64_t crc64;
};

static const struct {
    Slice name;
    size_t len;
    uint64_t polynomial; /* of a CRC, reflected */
} KINDS[DIGEST_KINDS] = {
    [DIGEST_MD5] = {LIT("MD5"), MD5_DIGEST_LENGTH},
    [DIGEST_SHA1] = {LIT("SHA1"), SHA_DIGEST_LENGTH},
    [DIGEST_SHA256] = {LIT("SHA256"), SHA256_DIGEST_LENGTH},
    [DIGEST_CRC32] = {LIT("CRC32"), 4, 0xedb88320},
    [DIGEST_CRC32C] = {LIT("CRC32C"), 4, 0x82f63b78},
    [DIGEST_CRC64NVME] = {LIT("CRC64NVME"), 8, 0x9a6c9329ac4bc9b5},
};

size_t digest_len(DigestKind kind) {
    ASSERT(kind < DIGEST_KINDS);
    return KINDS[kind].len;
}

Slice digest_name(DigestKind kind) {
    ASSERT(kind < DIGEST_KINDS);
    return KINDS[kind].name;
}

DigestKind digest_by_name(Slice name) {
    for (DigestKind kind = DIGEST_MD5; kind < DIGEST_KINDS; kind++)
        if (slice_equal_ignoring_case(name, KINDS[kind].name))
            return kind;
    return DIGEST_NONE;
}

void digest_write_hex(Buf *out, Slice digest) {
    static const char digits[] = "0123456789abcdef";
    for (size_t i = 0; i < digest.len; i++) {
        buf_append_char(out, digits[(uint8_t)digest.ptr[i] >> 4]);
        buf_append_char(out, digits[(uint8_t)digest.ptr[i] & 15]);
    }
}

static uint64_t get_big_endian(const uint8_t *from, size_t len) {
    uint64_t value = 0;
    for (size_t i = 0; i < len; i++)
        value = value << 8 | from[i];
    return value;
}

static void put_big_endian(uint8_t *to, size_t len, uint64_t value) {
    for (size_t i = len; i > 0; i--, value >>= 8)
        to[i - 1] = (uint8_t)value;
}

/* Reflected polynomials have x^0 in their highest bit. */
static uint64_t times_x(uint64_t value, DigestKind kind) {
    return value >> 1 ^ (value & 1 ? KINDS[kind].polynomial : 0);
}

static uint64_t multiply(uint64_t a, uint64_t b, DigestKind kind) {
    uint64_t product = 0;
    for (size_t bit = 8 * KINDS[kind].len; bit > 0; bit--, b = times_x(b, kind))
        if (a >> (bit - 1) & 1)
            product ^= b;
    return product;
}

/* The CRC of A and B is that of A times x^(bits of B), plus that of B. */
void digest_combine_crc(DigestKind kind, uint8_t *crc, const uint8_t *next, uint64_t len) {
    const size_t width = digest_len(kind);
    ASSERT(KINDS[kind].polynomial != 0);
    uint64_t value = get_big_endian(crc, width);
    for (uint64_t power = (uint64_t)1 << (8 * width - 9); len; len >>= 1) { /* x^8 at first */
        if (len & 1)
            value = multiply(value, power, kind);
        power = multiply(power, power, kind);
    }
    put_big_endian(crc, width, value ^ get_big_endian(next, width));
}

/* [n][b]: the CRC of the byte b with n zero bytes behind it. Filled before threads exist. */
static uint64_t crc64_tables[16][256];

__attribute__((constructor)) static void fill_crc64_tables(void) {
    for (unsigned byte = 0; byte < 256; byte++) {
        uint64_t crc = byte;
        for (unsigned bit = 0; bit < 8; bit++)
            crc = times_x(crc, DIGEST_CRC64NVME);
        crc64_tables[0][byte] = crc;
    }
    for (unsigned zeros = 1; zeros < 16; zeros++)
        for (unsigned byte = 0; byte < 256; byte++) {
            const uint64_t crc = crc64_tables[zeros - 1][byte];
            crc64_tables[zeros][byte] = crc64_tables[0][crc & 0xff] ^ crc >> 8;
        }
}

static inline uint64_t crc64_of_word(uint64_t word, unsigned zeros) {
    uint64_t (*const table)[256] = crc64_tables + zeros;
    return table[7][word & 0xff] ^ table[6][word >> 8 & 0xff] ^ table[5][word >> 16 & 0xff] ^
           table[4][word >> 24 & 0xff] ^ table[3][word >> 32 & 0xff] ^ table[2][word >> 40 & 0xff] ^
           table[1][word >> 48 & 0xff] ^ table[0][word >> 56];
}

static uint64_t crc64nvme(uint64_t crc, const char *at, size_t len) {
    crc = ~crc;
    for (; len >= 16; len -= 16, at += 16)
        crc = crc64_of_word(crc ^ bytes_get_u64(at), 8) ^ crc64_of_word(bytes_get_u64(at + 8), 0);
    for (; len; len--, at++)
        crc = crc64_tables[0][(crc ^ (uint8_t)*at) & 0xff] ^ crc >> 8;
    return ~crc;
}

static bool has(const Hasher *hasher, DigestKind kind) {
    return (hasher->kinds & DIGEST_BIT(kind)) != 0;
}

static void hasher_init(Hasher *hasher, DigestSet kinds) {
    *hasher = (Hasher){.kinds = kinds & (DigestSet)~DIGEST_BIT(DIGEST_NONE)};
    MD5_Init(&hasher->md5);
    SHA1_Init(&hasher->sha1);
    SHA256_Init(&hasher->sha256);
}

void digests_of(Slice bytes, DigestSet kinds, Digests *out) {
    Hasher hasher;
    hasher_init(&hasher, kinds);
    hasher_update(&hasher, bytes);
    hasher_result(&hasher, out);
}

Hasher *hasher_new(DigestSet kinds) {
    Hasher *hasher = mem_alloc(sizeof *hasher);
    hasher_init(hasher, kinds);
    return hasher;
}

void hasher_free(Hasher *hasher) {
    mem_free(hasher);
}

void hasher_update(Hasher *hasher, Slice bytes) {
    if (bytes.len == 0) /* zlib would take a NULL pointer as a request for the initial value */
        return;
    if (has(hasher, DIGEST_MD5))
        MD5_Update(&hasher->md5, bytes.ptr, bytes.len);
    if (has(hasher, DIGEST_SHA1))
        SHA1_Update(&hasher->sha1, bytes.ptr, bytes.len);
    if (has(hasher, DIGEST_SHA256))
        SHA256_Update(&hasher->sha256, bytes.ptr, bytes.len);
    if (has(hasher, DIGEST_CRC32))
        hasher->crc32 = (uint32_t)crc32_z(hasher->crc32, (const Bytef *)bytes.ptr, bytes.len);
    if (has(hasher, DIGEST_CRC32C))
        hasher->crc32c = crc32c(hasher->crc32c, bytes.ptr, bytes.len);
    if (has(hasher, DIGEST_CRC64NVME))
        hasher->crc64 = crc64nvme(hasher->crc64, bytes.ptr, bytes.len);
}

void hasher_result(const Hasher *hasher, Digests *out) {
    Hasher copy = *hasher;
    *out = (Digests){.kinds = copy.kinds};
    if (has(hasher, DIGEST_MD5))
        MD5_Final(out->bytes[DIGEST_MD5], &copy.md5);
    if (has(hasher, DIGEST_SHA1))
        SHA1_Final(out->bytes[DIGEST_SHA1], &copy.sha1);
    if (has(hasher, DIGEST_SHA256))
        SHA256_Final(out->bytes[DIGEST_SHA256], &copy.sha256);
    put_big_endian(out->bytes[DIGEST_CRC32], sizeof copy.crc32, copy.crc32);
    put_big_endian(out->bytes[DIGEST_CRC32C], sizeof copy.crc32c, copy.crc32c);
    put_big_endian(out->bytes[DIGEST_CRC64NVME], sizeof copy.crc64, copy.crc64);
}

/* The saved state of a SHA-256. Numbers are little-endian.
 *
 *   u8 version (1) | u64 bytes hashed | 8 × u32 H0..H7 | the last (bytes hashed mod 64) bytes */
enum { STATE_VERSION = 1, STATE_WORDS = 8, STATE_WORDS_AT = 9, STATE_TAIL_AT = 41 };

void hasher_save_sha256(const Hasher *hasher, Buf *out) {
    const SHA256_CTX *state = &hasher->sha256;
    ASSERT(has(hasher, DIGEST_SHA256));
    buf_append_char(out, STATE_VERSION);
    bytes_append_u64(out, ((uint64_t)state->Nh << 32 | state->Nl) / 8);
    for (size_t i = 0; i < STATE_WORDS; i++)
        bytes_append_u32(out, state->h[i]);
    buf_append_bytes(out, state->data, state->num);
}

bool hasher_load_sha256(Hasher *hasher, Slice state) {
    ASSERT(has(hasher, DIGEST_SHA256));
    if (state.len < STATE_TAIL_AT || state.ptr[0] != STATE_VERSION)
        return false;
    const uint64_t len = bytes_get_u64(state.ptr + 1);
    const Slice tail = slice_from_at(state, STATE_TAIL_AT);
    if (len > UINT64_MAX / 8 || tail.len != len % SHA256_CBLOCK)
        return false;
    const uint64_t bits = 8 * (len - tail.len);
    SHA256_Init(&hasher->sha256);
    hasher->sha256.Nl = (uint32_t)bits;
    hasher->sha256.Nh = (uint32_t)(bits >> 32);
    for (size_t i = 0; i < STATE_WORDS; i++)
        hasher->sha256.h[i] = bytes_get_u32(state.ptr + STATE_WORDS_AT + 4 * i);
    SHA256_Update(&hasher->sha256, tail.ptr, tail.len);
    return true;
}
