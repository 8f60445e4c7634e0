/* Arithmetic on counts and limits. */
#pragma once

#include <stdint.h>

static inline uint64_t least(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

static inline uint64_t most(uint64_t a, uint64_t b) {
    return a > b ? a : b;
}

static inline uint64_t minus_or_zero(uint64_t from, uint64_t what) {
    return from > what ? from - what : 0;
}

/* The smaller of two values, where 0 stands for none. */
static inline uint64_t least_nonzero(uint64_t a, uint64_t b) {
    return a == 0 || (b != 0 && b < a) ? b : a;
}

/* The smaller of two limits, where 0 and below stand for none. */
static inline int64_t least_positive(int64_t a, int64_t b) {
    return a <= 0 || (b > 0 && b < a) ? b : a;
}

/* A configured value, or its default if it is 0 or below. */
static inline uint64_t positive_or(int64_t value, uint64_t otherwise) {
    return value > 0 ? (uint64_t)value : otherwise;
}
