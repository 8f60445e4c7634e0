/* Bad: copies of damaged bytes in the store's folder bad/, for whoever wants to look at them later.
 * Private to store/. */
#pragma once

#include <stddef.h>

#include "store/format/record.h"

/* bad/log-<segment>-<offset>.block. One that is there already, of an earlier start mostly, stays.
 * A failure is logged and leaves no file, so the next call tries again. Blocking. */
void bad_keep_block(const char *bad_dir, LogPosition at, const char *bytes, size_t len);
