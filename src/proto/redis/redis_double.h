/* The scores of sorted sets as text. */
#pragma once

#include "base/buf.h"

/* This appends the shortest text that reads as the same number, as Redis prints it. */
void redis_double_write(Buf *out, double number);
/* This accepts infinity, but not NaN. */
bool redis_double_parse(Slice text, double *out_number);
