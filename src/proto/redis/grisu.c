#include "proto/redis/grisu.h"

#include <stdint.h>
#include <string.h>

enum {
    MANTISSA_BITS = 52,
    EXPONENT_BIAS = 1023 + MANTISSA_BITS,
    /* The table has every eighth power of ten. */
    POWERS = 87,
    FIRST_POWER = -348,
    POWER_STEP = 8,
    /* A scaled number has its binary exponent between these, so its whole part fits 32 bits. */
    SCALED_EXPONENT_MIN = -60,
    SCALED_EXPONENT_MAX = -32,
};

__extension__ typedef unsigned __int128 Wide;

/* It stands for bits times two to the exponent. */
typedef struct Binary {
    uint64_t bits;
    int exponent;
} Binary;

static Binary powers[POWERS];

/* This works with 124 bits, so its errors do not reach the 64 that it keeps. */
static void fill_powers_toward(int direction) {
    enum { TOP = 123, DROPPED = TOP - 63 };
    Wide bits = (Wide)1 << TOP;
    int exponent = -TOP;

    for (int index = -FIRST_POWER; index >= 0 && index < POWERS * POWER_STEP; index += direction) {
        if (index % POWER_STEP == 0)
            powers[index / POWER_STEP] =
                (Binary){(uint64_t)(((bits >> (DROPPED - 1)) + 1) >> 1), exponent + DROPPED};
        bits = direction > 0 ? bits * 10 : (bits << 4) / 10;
        exponent -= direction > 0 ? 0 : 4;
        for (; bits >> (TOP + 1); bits >>= 1)
            exponent++;
    }
}

[[gnu::constructor]] static void fill_powers(void) {
    fill_powers_toward(1);
    fill_powers_toward(-1);
}

static int find_power(int exponent) {
    const double log10_of_2 = 0.30102999566398114;
    int index = ((int)(-(exponent + POWERS) * log10_of_2) - FIRST_POWER) / POWER_STEP;

    while (exponent + powers[index].exponent + 64 < SCALED_EXPONENT_MIN)
        index++;
    while (exponent + powers[index].exponent + 64 > SCALED_EXPONENT_MAX)
        index--;
    return index;
}

static uint64_t multiply_rounded(uint64_t a, uint64_t b) {
    return (uint64_t)(((Wide)a * b + ((Wide)1 << 63)) >> 64);
}

/* All numbers from upper - width to upper read as the double, which is upper - distance. */
typedef struct Interval {
    uint64_t upper, width, distance;
} Interval;

/* The digits are rest below the upper end, and their last one counts unit. */
static void move_closer(Digits *digits, Interval in, uint64_t rest, uint64_t unit) {
    for (; rest < in.distance && in.width - rest >= unit &&
           (rest + unit < in.distance || in.distance - rest > rest + unit - in.distance);
         rest += unit)
        digits->at[digits->len - 1]--;
}

static void append_digit(Digits *digits, uint64_t digit) {
    if (digit || digits->len)
        digits->at[digits->len++] = (char)('0' + digit);
}

/* The interval has so many bits after the point. The result is the last digit's exponent. */
static int cut_digits(Digits *digits, Interval in, int point) {
    const uint64_t one = (uint64_t)1 << point;
    uint64_t whole = in.upper >> point, rest = in.upper & (one - 1);
    int place = 9;

    for (uint64_t unit = 1'000'000'000; unit; unit /= 10, place--) {
        append_digit(digits, whole / unit);
        whole %= unit;
        if ((whole << point) + rest <= in.width) {
            move_closer(digits, in, (whole << point) + rest, unit << point);
            return place;
        }
    }
    for (;; place--) {
        in.width *= 10;
        in.distance *= 10;
        append_digit(digits, rest * 10 >> point);
        rest = rest * 10 & (one - 1);
        if (rest < in.width) {
            move_closer(digits, in, rest, one);
            return place;
        }
    }
}

Digits grisu_digits(double number) {
    const uint64_t hidden_bit = (uint64_t)1 << MANTISSA_BITS;
    Digits digits = {0};
    uint64_t raw;

    memcpy(&raw, &number, sizeof raw);
    const int biased = (int)(raw >> MANTISSA_BITS);
    const uint64_t mantissa = (raw & (hidden_bit - 1)) | (biased ? hidden_bit : 0);
    const int shift = __builtin_clzll(mantissa);
    const int exponent = (biased ? biased : 1) - EXPONENT_BIAS - shift;
    const uint64_t bits = mantissa << shift, half_step = (uint64_t)1 << (shift - 1);
    const int index = find_power(exponent);
    const Binary power = powers[index];
    /* Below a power of two, the doubles are twice as close. */
    const uint64_t upper = multiply_rounded(bits + half_step, power.bits) - 1,
                   lower = multiply_rounded(bits - (half_step >> (mantissa == hidden_bit)),
                                            power.bits) +
                           1;
    const Interval interval = {upper, upper - lower, upper - multiply_rounded(bits, power.bits)};
    const int place = cut_digits(&digits, interval, -(exponent + power.exponent + 64));

    digits.exponent = place + digits.len - 1 - (FIRST_POWER + index * POWER_STEP);
    return digits;
}
