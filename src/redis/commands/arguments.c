#include "redis/commands/arguments.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdckdint.h>
#include <stdlib.h>

#include "base/arith.h"
#include "base/mem.h"

enum {
    INTEGER_BYTES_MAX = 20,
    FLOAT_BYTES_MAX = 5 * 1024 - 1,
    MS_PER_SECOND = 1000,
};

void reply_error(Unit *unit, const char *text) {
    resp_write_error(unit_out(unit), slice_of_text(text));
}

void reply_syntax_error(Unit *unit) {
    reply_error(unit, "ERR syntax error");
}

bool integer_parse(Slice text, int64_t *out_value) {
    const Slice digits = slice_from_at(text, slice_starts_with(text, LIT("-")));

    if (!digits.len || text.len > INTEGER_BYTES_MAX || digits.ptr[0] == '+' ||
        (digits.ptr[0] == '0' && text.len > 1))
        return false;
    return slice_parse_i64(text, out_value) == OK;
}

bool argument_integer(Unit *unit, Slice text, int64_t *out_value) {
    if (integer_parse(text, out_value))
        return true;
    reply_error(unit, "ERR value is not an integer or out of range");
    return false;
}

static bool long_double_parse(Slice text, long double *out_value) {
    if (!text.len || text.len > FLOAT_BYTES_MAX || isspace((unsigned char)text.ptr[0]))
        return false;
    char *copy = slice_to_text(text), *end;
    errno = 0;
    const long double value = strtold(copy, &end);
    const bool is_out_of_range = errno == ERANGE && (isinf(value) || fpclassify(value) == FP_ZERO);
    const bool is_valid = end == copy + text.len && !is_out_of_range && !isnan(value);

    mem_free(copy);
    if (is_valid)
        *out_value = value;
    return is_valid;
}

bool argument_long_double(Unit *unit, Slice text, long double *out_value) {
    if (long_double_parse(text, out_value))
        return true;
    reply_error(unit, "ERR value is not a valid float");
    return false;
}

static bool parse_time(Unit *unit, const char *command, Slice text, TimeForm form, int64_t lowest,
                       int64_t *out_ms) {
    const int64_t scale = form == TIME_IN_SECONDS || form == TIME_AT_SECONDS ? MS_PER_SECOND : 1;
    const int64_t base = form == TIME_IN_SECONDS || form == TIME_IN_MS ? unit_now_ms(unit) : 0;
    int64_t time;

    if (!argument_integer(unit, text, &time))
        return false;
    if (time < lowest || ckd_mul(&time, time, scale) || ckd_add(&time, time, base)) {
        resp_write_errorf(unit_out(unit), "ERR invalid expire time in '%s' command", command);
        return false;
    }
    *out_ms = time;
    return true;
}

bool argument_time(Unit *unit, const char *command, Slice text, TimeForm form, int64_t *out_ms) {
    return parse_time(unit, command, text, form, INT64_MIN, out_ms);
}

bool argument_positive_time(Unit *unit, const char *command, Slice text, TimeForm form,
                            int64_t *out_ms) {
    return parse_time(unit, command, text, form, 1, out_ms);
}

static size_t position_in(int64_t position, size_t len) {
    return position < 0 ? minus_or_zero(len, -(uint64_t)position) : (size_t)position;
}

Range string_range(int64_t start, int64_t last, size_t len) {
    const Range range = {position_in(start, len), least(position_in(last, len) + 1, len)};

    return range.first >= range.end || (start < 0 && last < start) ? (Range){0} : range;
}
