#include "proto/redis/redis_double.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdlib.h>

#include "proto/redis/grisu.h"

enum {
    TEXT_BYTES_MAX = 5 * 1024,
    /* Redis writes an exponent beyond so many zeros at the end, or so many decimals in a number
     * whose exponent is not small. */
    ZEROS_MAX = 7,
    DECIMALS_MAX = 6,
    SMALL_EXPONENT_MAX = 3,
};

static void write_digits(Buf *out, const Digits *digits) {
    const int whole = digits->exponent + 1, decimals = digits->len - whole;
    const char *zeros = "0000000";

    if (decimals <= 0 && -decimals <= ZEROS_MAX)
        buf_printf(out, "%.*s%.*s", digits->len, digits->at, -decimals, zeros);
    else if (decimals <= 0 ||
             (decimals > DECIMALS_MAX && abs(digits->exponent) > SMALL_EXPONENT_MAX))
        buf_printf(out, "%c%s%.*se%+d", digits->at[0], digits->len > 1 ? "." : "", digits->len - 1,
                   digits->at + 1, digits->exponent);
    else if (whole > 0)
        buf_printf(out, "%.*s.%.*s", whole, digits->at, decimals, digits->at + whole);
    else
        buf_printf(out, "0.%.*s%.*s", -whole, zeros, digits->len, digits->at);
}

void redis_double_write(Buf *out, double number) {
    if (signbit(number))
        buf_append_char(out, '-');
    number = fabs(number);
    if (!isfinite(number)) {
        buf_append(out, isinf(number) ? LIT("inf") : LIT("nan"));
    } else if (number <= 0x1p62 && number == (double)(uint64_t)number) {
        buf_append_u64(out, (uint64_t)number);
    } else {
        const Digits digits = grisu_digits(number);
        write_digits(out, &digits);
    }
}

/* strtod also takes blanks and hexadecimal numbers, which Valkey refuses. */
static bool parse(Slice text, bool may_round_off, double *out_number) {
    char copy[TEXT_BYTES_MAX], *end;

    if (!text.len || text.len >= sizeof copy || isspace((unsigned char)text.ptr[0]))
        return false;
    memcpy(copy, text.ptr, text.len);
    copy[text.len] = 0;
    errno = 0;
    const double number = strtod(copy, &end);
    if (end != copy + text.len || isnan(number) || strpbrk(copy, "xX") ||
        (!may_round_off && errno == ERANGE && (isinf(number) || number == 0)))
        return false;
    *out_number = number;
    return true;
}

bool redis_double_parse(Slice text, double *out_number) {
    return parse(text, false, out_number);
}

bool redis_double_parse_bound(Slice text, double *out_number) {
    return parse(text.len ? text : LIT("0"), true, out_number);
}
