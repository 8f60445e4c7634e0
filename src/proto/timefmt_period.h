/* Lengths of time as operators write them, in flags and in our own configuration keys. */
#pragma once

#include "base/slice.h"

/* A duration of Go that is not negative, or one with longer units: "1d12h", "2w", "1.5 hours". A
 * month has 31 days and a year 366, so that nothing expires early. ERR_SYNTAX or ERR_RANGE. */
MUST_CHECK Status period_parse(Slice text, int64_t *out_ns);
