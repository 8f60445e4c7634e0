/* Bit operations on words. */
#pragma once

#include <stdint.h>

/* Baseline x86-64 has no POPCNT, and the call to libgcc costs more than this. */
static inline unsigned bits_count(uint64_t word) {
    word -= word >> 1 & 0x5555555555555555;
    word = (word & 0x3333333333333333) + (word >> 2 & 0x3333333333333333);
    word = (word + (word >> 4)) & 0x0f0f0f0f0f0f0f0f;
    return (unsigned)(word * 0x0101010101010101 >> 56);
}
