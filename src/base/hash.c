#include "base/hash.h"

#include <string.h>
#include <time.h>
#include <unistd.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

/* The processor's CRC-32C instructions. CRC_TARGET lets one function use them. */
#if defined(__x86_64__)
#include <nmmintrin.h>
#define CRC_TARGET         __attribute__((target("sse4.2")))
#define CRC_IS_SUPPORTED() __builtin_cpu_supports("sse4.2")
#define CRC_U8             _mm_crc32_u8
#define CRC_U64            _mm_crc32_u64
typedef uint64_t CrcRegister;
#elif defined(__aarch64__)
#include <sys/auxv.h>
#define CRC_IS_SUPPORTED() (getauxval(AT_HWCAP) & HWCAP_CRC32)
#if defined(__clang__) /* before version 16, its arm_acle.h ignores a function's target */
#define CRC_TARGET __attribute__((target("crc")))
#define CRC_U8     __builtin_arm_crc32cb
#define CRC_U64    __builtin_arm_crc32cd
#else
#include <arm_acle.h>
#define CRC_TARGET __attribute__((target("+crc")))
#define CRC_U8     __crc32cb
#define CRC_U64    __crc32cd
#endif
typedef uint32_t CrcRegister;
#endif

#include "base/assert.h"
#include "base/hash_wide.h"
#include "base/mem.h"

/* Set once before threads exist. */
static uint64_t seed;

__attribute__((constructor)) static void choose_seed(void) {
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    seed = XXH3_64bits(&now, sizeof now) ^ (uint64_t)getpid() * 0x9e3779b97f4a7c15u;
}

void hash_set_seed(uint64_t value) {
    seed = value;
}

uint64_t hash_slice(Slice slice) {
    return XXH3_64bits_withSeed(slice.ptr, slice.len, seed);
}

uint64_t hash_u64(uint64_t value) {
    uint64_t x = (value ^ seed) * 0x9e3779b97f4a7c15u;
    x ^= x >> 32;
    x *= 0xd6e8feb86659fd93u;
    return x ^ x >> 32;
}

#if defined(__x86_64__)
/* Whether hash_wide.h may be used, and pays. */
static bool is_wide(size_t len) {
    return len >= HASH_WIDE_BYTES_MIN && __builtin_cpu_supports("avx2");
}
#endif

uint64_t hash_checksum(const void *bytes, size_t len) {
#if defined(__x86_64__)
    if (is_wide(len))
        return hash_checksum_wide(bytes, len);
#endif
    return XXH3_64bits(bytes, len);
}

void hash_under_secret(const uint8_t secret[HASH_SECRET_BYTES], const void *bytes, size_t len,
                       uint8_t out_hash[HASH_128_BYTES]) {
#if defined(__x86_64__)
    if (is_wide(len)) {
        hash_under_secret_wide(secret, HASH_SECRET_BYTES, bytes, len, out_hash);
        return;
    }
#endif
    XXH128_canonical_t hash;
    XXH128_canonicalFromHash(&hash, XXH3_128bits_withSecret(bytes, len, secret, HASH_SECRET_BYTES));
    memcpy(out_hash, hash.digest, HASH_128_BYTES);
}

struct HashSum {
    XXH3_state_t *state;
};

HashSum *hash_sum_new(void) {
    HashSum *sum = mem_alloc(sizeof *sum);
    sum->state = XXH3_createState();
    ASSERT(sum->state != NULL);
    hash_sum_begin(sum);
    return sum;
}

void hash_sum_free(HashSum *sum) {
    if (sum == NULL)
        return;
    (void)XXH3_freeState(sum->state);
    mem_free(sum);
}

void hash_sum_begin(HashSum *sum) {
    (void)XXH3_64bits_reset(sum->state);
}

void hash_sum_add(HashSum *sum, const void *bytes, size_t len) {
    (void)XXH3_64bits_update(sum->state, bytes, len);
}

uint64_t hash_sum_end(const HashSum *sum) {
    return XXH3_64bits_digest(sum->state);
}

/* Long inputs are cut into lanes of this length, three of which go through the pipeline at a time.
 */
enum { CRC_LANE_BYTES = 1024 };

static uint32_t crc_table[256];
static uint32_t crc_skip[4][256]; /* what a lane of zeros makes of each byte of a CRC */

__attribute__((constructor)) static void fill_crc_table(void) {
    for (uint32_t i = 0; i < 256; i++) {
        uint32_t crc = i;
        for (int bit = 0; bit < 8; bit++)
            crc = crc & 1 ? crc >> 1 ^ 0x82f63b78u : crc >> 1;
        crc_table[i] = crc;
    }
    /* CRCs are linear: one for each bit makes them all. */
    for (uint32_t bit = 0; bit < 32; bit++) {
        uint32_t crc = 1u << bit;
        for (int i = 0; i < CRC_LANE_BYTES; i++)
            crc = crc_table[crc & 0xff] ^ crc >> 8;
        for (uint32_t i = 0; i < 256; i++)
            if (i >> bit % 8 & 1)
                crc_skip[bit / 8][i] ^= crc;
    }
}

static uint32_t crc32c_by_table(uint32_t crc, const unsigned char *at, size_t len) {
    for (; len; len--)
        crc = crc_table[(crc ^ *at++) & 0xff] ^ crc >> 8;
    return crc;
}

#ifdef CRC_TARGET
static uint32_t skip_lane(uint64_t crc) {
    return crc_skip[0][crc & 0xff] ^ crc_skip[1][crc >> 8 & 0xff] ^ crc_skip[2][crc >> 16 & 0xff] ^
           crc_skip[3][crc >> 24];
}

static uint64_t load_u64(const unsigned char *at) {
    uint64_t word;
    memcpy(&word, at, 8);
    return word;
}

CRC_TARGET static CrcRegister crc32c_of_lanes(CrcRegister crc, const unsigned char *at) {
    CrcRegister second = 0, third = 0;
    for (int i = 0; i < CRC_LANE_BYTES; i += 8) {
        if (i % 64 == 0)
            for (int lane = 3; lane < 6; lane++)
                __builtin_prefetch(at + lane * CRC_LANE_BYTES + i);
        crc = CRC_U64(crc, load_u64(at + i));
        second = CRC_U64(second, load_u64(at + CRC_LANE_BYTES + i));
        third = CRC_U64(third, load_u64(at + 2 * CRC_LANE_BYTES + i));
    }
    return skip_lane(skip_lane(crc) ^ second) ^ third;
}

CRC_TARGET static uint32_t crc32c_by_processor(uint32_t crc, const unsigned char *at, size_t len) {
    CrcRegister wide = crc;
    for (; len >= 3 * CRC_LANE_BYTES; len -= 3 * CRC_LANE_BYTES, at += 3 * CRC_LANE_BYTES)
        wide = crc32c_of_lanes(wide, at);
    for (; len >= 8; len -= 8, at += 8)
        wide = CRC_U64(wide, load_u64(at));
    crc = (uint32_t)wide;
    for (; len; len--)
        crc = CRC_U8(crc, *at++);
    return crc;
}
#endif

uint32_t crc32c(uint32_t crc, const void *bytes, size_t len) {
#ifdef CRC_TARGET
    if (CRC_IS_SUPPORTED())
        return ~crc32c_by_processor(~crc, bytes, len);
#endif
    return ~crc32c_by_table(~crc, bytes, len);
}

/* CRCs are linear: the difference is that of the flipped bit alone with zeros behind it. They are
 * taken away byte by byte until nothing but the bit is left. */
size_t crc32c_find_bit(uint32_t difference, size_t len) {
    uint8_t back[256]; /* the byte that a step took in, by the highest one that it left */
    for (unsigned i = 0; i < 256; i++)
        back[crc_table[i] >> 24] = (uint8_t)i;
    for (size_t behind = 0; behind < len; behind++) {
        uint8_t byte = back[difference >> 24];
        difference = (difference ^ crc_table[byte]) << 8 | byte;
        if (difference < 256 && (difference & (difference - 1)) == 0)
            return behind * 8 + (size_t)__builtin_ctz(difference);
    }
    return SIZE_MAX;
}
