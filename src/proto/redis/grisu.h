/* Grisu2, Loitsch's way to find the decimal digits of a double. They read as the same number, and
 * are nearly always the fewest that do. Redis uses it too, so the exceptions are the same. */
#pragma once

/* It stands for d.ddd times ten to the exponent. */
typedef struct Digits {
    char at[24];
    int len, exponent;
} Digits;

/* The number is finite and above 0. */
Digits grisu_digits(double number);
