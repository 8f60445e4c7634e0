#include "proto/redis/redis_double.h"

#include <ctype.h>
#include <errno.h>
#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum { TEXT_BYTES_MAX = 5 * 1024 };

void redis_double_write(Buf *out, double number) {
    char text[32];

    if (fabs(number) <= 0x1p62 && number == (double)(int64_t)number) {
        buf_append_i64(out, (int64_t)number);
        return;
    }
    for (int digits = DBL_DIG; digits <= DBL_DECIMAL_DIG; digits++) {
        (void)snprintf(text, sizeof text, "%.*g", digits, number);
        if (strtod(text, NULL) == number)
            break;
    }
    buf_append(out, slice_of_text(text));
}

bool redis_double_parse(Slice text, double *out_number) {
    char copy[TEXT_BYTES_MAX], *end;

    if (!text.len || text.len >= sizeof copy || isspace((unsigned char)text.ptr[0]))
        return false;
    memcpy(copy, text.ptr, text.len);
    copy[text.len] = 0;
    errno = 0;
    const double number = strtod(copy, &end);
    if (end != copy + text.len || isnan(number) ||
        (errno == ERANGE && (isinf(number) || number == 0)))
        return false;
    *out_number = number;
    return true;
}
