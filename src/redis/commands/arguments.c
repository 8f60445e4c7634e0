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
    /* Parsing and printing take about a microsecond for so many digits of a long number. */
    DIGITS_PER_MICROSECOND = 8,
};

void reply_error(Unit *unit, const char *text) {
    resp_write_error(unit_out(unit), slice_of_text(text));
}

void reply_syntax_error(Unit *unit) {
    reply_error(unit, "ERR syntax error");
}

void reply_count(Unit *unit, uint64_t count) {
    resp_write_integer(unit_out(unit), (int64_t)count);
}

static void insert_head(Unit *unit, size_t start, Buf *head) {
    Buf *reply = unit_out(unit).buf;

    if (!unit_has_failed(unit)) {
        (void)buf_reserve(reply, head->len);
        memmove(reply->ptr + start + head->len, reply->ptr + start, reply->len - start);
        memcpy(reply->ptr + start, head->ptr, head->len);
        reply->len += head->len;
    }
    buf_done(head);
}

void reply_insert_array(Unit *unit, size_t start, size_t count) {
    Buf head = {0};

    resp_write_array((RespOut){.buf = &head}, count);
    insert_head(unit, start, &head);
}

void reply_insert_cursor(Unit *unit, size_t start, uint64_t cursor, size_t count) {
    Buf head = {0};
    const RespOut out = {.buf = &head};
    char digits[20];

    resp_write_array(out, 2);
    resp_write_bulk(out, slice_from(digits, u64_to_decimal(cursor, digits)));
    resp_write_array(out, count);
    insert_head(unit, start, &head);
}

bool argument_either(Unit *unit, Slice text, Slice first, Slice second, bool *out_is_second) {
    if (!slice_equal_ignoring_case(text, first) && !slice_equal_ignoring_case(text, second))
        return refuse_syntax(unit);
    *out_is_second = slice_equal_ignoring_case(text, second);
    return true;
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

bool argument_at_least(Unit *unit, Slice text, int64_t lowest, const char *error,
                       int64_t *out_value) {
    int64_t value;

    if (!integer_parse(text, &value) || value < lowest)
        return refuse(unit, error);
    *out_value = value;
    return true;
}

bool argument_count(Unit *unit, Slice text, int64_t *out_value) {
    return argument_at_least(unit, text, 0, "ERR value is out of range, must be positive",
                             out_value);
}

bool argument_signed_count(Unit *unit, Slice text, int64_t *out_value) {
    return argument_integer(unit, text, out_value) &&
           (*out_value != INT64_MIN ||
            refuse(unit, "ERR value is out of range, value must between -9223372036854775807 and "
                         "9223372036854775807"));
}

bool unsigned_parse(Slice text, uint64_t *out_value) {
    return slice_parse_u64(slice_from_at(text, slice_starts_with(text, LIT("+"))), out_value) == OK;
}

bool argument_cursor(Unit *unit, Slice text, uint64_t *out_cursor) {
    return unsigned_parse(text, out_cursor) || refuse(unit, "ERR invalid cursor");
}

bool long_double_parse(Slice text, long double *out_value) {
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

/* Redis prints 17 decimals, without an exponent and without zeros at the end. */
Slice long_double_print(Unit *unit, Buf *text, long double number) {
    buf_printf(text, "%.17Lf", number);
    while (text->ptr[text->len - 1] == '0')
        text->len--;
    if (text->ptr[text->len - 1] == '.')
        text->len--;
    unit_count_work(unit, text->len / DIGITS_PER_MICROSECOND);
    return slice_equal(buf_slice(text), LIT("-0")) ? LIT("0") : buf_slice(text);
}

bool check_timeout(Unit *unit, int64_t timeout_ms) {
    if (timeout_ms < 0)
        return refuse(unit, "ERR timeout is negative");
    return timeout_ms <= INT64_MAX - unit_now_ms(unit) ||
           refuse(unit, "ERR timeout is out of range");
}

bool timeout_parse(Slice text, int64_t *out_ms) {
    long double seconds;

    if (!long_double_parse(text, &seconds))
        return false;
    const long double ms = seconds * MS_PER_SECOND;
    int64_t timeout_ms = ms <= -1 ? -1 : ms >= INT64_MAX ? INT64_MAX : (int64_t)ms;
    timeout_ms += timeout_ms < ms && timeout_ms < INT64_MAX; /* Redis rounds up. */
    *out_ms = timeout_ms;
    return true;
}

bool argument_timeout(Unit *unit, Slice text, int64_t *out_ms) {
    return timeout_parse(text, out_ms) ? check_timeout(unit, *out_ms)
                                       : refuse(unit, "ERR timeout is not a float or out of range");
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
