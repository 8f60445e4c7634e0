/* Times as an operator types and reads them, on the clocks of this machine's zone. */
#pragma once

#include <stdint.h>

#include "base/buf.h"
#include "base/status.h"

/* Takes RFC 3339, also with a blank for the T. Without an offset the time is local, and the zone's
 * abbreviation may follow. Of an hour that occurs twice it takes the first. ERR_SYNTAX. ERR_RANGE:
 * the local clocks never showed that time. */
MUST_CHECK Status local_time_parse(Slice text, int64_t *out_ns);

/* As "2026-12-01T09:00:00.5Z (2026-12-01 04:00:00 EST, 5 hours ago)". */
void local_time_write(Buf *out, int64_t time_ns, int64_t now_ns);
