/* Built for AVX2, alone: nothing here may run where the processor was not asked first. */
#include "proto/highway_wide.h"

#if defined(__x86_64__)
#include <immintrin.h>

typedef __m256i Lanes;

static inline Lanes load(const void *from) {
    return _mm256_loadu_si256((const Lanes *)from);
}

static inline void store(void *to, Lanes lanes) {
    _mm256_storeu_si256((Lanes *)to, lanes);
}

void highway_mix_wide(Highway *hash, const uint8_t *packets, size_t count) {
    /* This says for each pair of lanes which byte goes where, like zipper in highway.c. */
    const Lanes zipper =
        _mm256_setr_epi8(3, 12, 2, 5, 14, 1, 15, 0, 11, 4, 10, 13, 9, 6, 8, 7, /* first pair */
                         3, 12, 2, 5, 14, 1, 15, 0, 11, 4, 10, 13, 9, 6, 8, 7);
    Lanes v0 = load(hash->v0), v1 = load(hash->v1), mul0 = load(hash->mul0),
          mul1 = load(hash->mul1);
    for (size_t i = 0; i < count; i++) {
        v1 = _mm256_add_epi64(v1, _mm256_add_epi64(mul0, load(packets + i * sizeof(Lanes))));
        mul0 = _mm256_xor_si256(mul0, _mm256_mul_epu32(v1, _mm256_srli_epi64(v0, 32)));
        v0 = _mm256_add_epi64(v0, mul1);
        mul1 = _mm256_xor_si256(mul1, _mm256_mul_epu32(v0, _mm256_srli_epi64(v1, 32)));
        v0 = _mm256_add_epi64(v0, _mm256_shuffle_epi8(v1, zipper));
        v1 = _mm256_add_epi64(v1, _mm256_shuffle_epi8(v0, zipper));
    }
    store(hash->v0, v0);
    store(hash->v1, v1);
    store(hash->mul0, mul0);
    store(hash->mul1, mul1);
}
#endif
