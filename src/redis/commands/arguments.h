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
void reply_count(Unit *unit, uint64_t count);
/* The length of an array may be known last, so this puts its head before the elements, which begin
 * at that offset of the unit's output. */
void reply_insert_array(Unit *unit, size_t start, size_t count);
/* This does so for a page of SCAN and its kin. */
void reply_insert_cursor(Unit *unit, size_t start, uint64_t cursor, size_t count);

/* These write the error and return false. */
static inline bool refuse(Unit *unit, const char *text) {
    reply_error(unit, text);
    return false;
}

static inline bool refuse_syntax(Unit *unit) {
    reply_syntax_error(unit);
    return false;
}

bool argument_either(Unit *unit, Slice text, Slice first, Slice second, bool *out_is_second);

/* The text is a number as Redis prints it: it has no plus sign, blanks or leading zeros. */
bool integer_parse(Slice text, int64_t *out_value);
bool argument_integer(Unit *unit, Slice text, int64_t *out_value);
bool argument_at_least(Unit *unit, Slice text, int64_t lowest, const char *error,
                       int64_t *out_value);
/* It is not negative. */
bool argument_count(Unit *unit, Slice text, int64_t *out_value);
/* It can be negated. */
bool argument_signed_count(Unit *unit, Slice text, int64_t *out_value);
/* Redis takes cursors and ids less strictly than other numbers. */
bool unsigned_parse(Slice text, uint64_t *out_value);
bool argument_cursor(Unit *unit, Slice text, uint64_t *out_cursor);

/* These accept infinity, but not NaN. */
bool long_double_parse(Slice text, long double *out_value);
bool argument_long_double(Unit *unit, Slice text, long double *out_value);
/* The result borrows from text, which is empty at first. */
Slice long_double_print(Unit *unit, Buf *text, long double number);

/* A blocking command gives it in seconds. 0 means for ever. */
bool argument_timeout(Unit *unit, Slice text, int64_t *out_ms);
/* The result may be negative, or too large. */
bool timeout_parse(Slice text, int64_t *out_ms);
bool check_timeout(Unit *unit, int64_t timeout_ms);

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
