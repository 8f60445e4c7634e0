/* The report of "holdwater status -c FILE", from the monitoring port of a server on this host. */
#pragma once

#include <jansson.h>

#include "base/buf.h"

/* The caller owns the report. NULL: out_error says why, and *out_is_final whether asking again is
 * of no use. */
json_t *status_page_take(const char *config_file, Buf *out_error, bool *out_is_final);
