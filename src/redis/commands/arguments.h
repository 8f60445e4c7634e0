/* The arguments of commands, parsed as strictly as Redis parses them. A function that takes the
 * unit writes Redis's error as the reply when it returns false. */
#pragma once

#include "redis/unit.h"

/* An error quotes no more of an argument. */
enum { ARGUMENT_QUOTED_BYTES_MAX = 128 };

/* The case of the argument does not matter. */
#define argument_is(argument, word) slice_equal_ignoring_case((argument), LIT(word))

void reply_error(Unit *unit, const char *text);
void reply_syntax_error(Unit *unit);

/* The text is a number as Redis prints it: it has no plus sign, blanks or leading zeros. */
bool integer_parse(Slice text, int64_t *out_value);
bool argument_integer(Unit *unit, Slice text, int64_t *out_value);
/* This accepts infinity, but not NaN. */
bool argument_long_double(Unit *unit, Slice text, long double *out_value);

/* It says how an argument gives a time. */
typedef enum TimeForm { TIME_IN_SECONDS, TIME_IN_MS, TIME_AT_SECONDS, TIME_AT_MS } TimeForm;

/* The result is in Unix milliseconds, and may be negative. The error names the command. */
bool argument_time(Unit *unit, const char *command, Slice text, TimeForm form, int64_t *out_ms);
/* This also refuses a number that is not above 0. */
bool argument_positive_time(Unit *unit, const char *command, Slice text, TimeForm form,
                            int64_t *out_ms);

/* It has the positions from first up to end, which is not part of it. */
typedef struct Range {
    size_t first, end;
} Range;

/* These are the positions from start to last in a string of that length, as GETRANGE and BITCOUNT
 * take them. Negative ones count from the end. */
Range string_range(int64_t start, int64_t last, size_t len);
