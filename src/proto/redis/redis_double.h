/* The scores of sorted sets as text. */
#pragma once

#include "base/buf.h"

/* This appends the number as Redis prints it, which reads as the same number. */
void redis_double_write(Buf *out, double number);
/* This accepts infinity, but not NaN. */
bool redis_double_parse(Slice text, double *out_number);
/* The bound of a range may also be empty, which means 0, or too large or small for a double. */
bool redis_double_parse_bound(Slice text, double *out_number);
