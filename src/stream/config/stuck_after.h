/* The setting that says how long a consumer may go without progress. A stream's holds for those of
 * its consumers that have none. */
#pragma once

#include "stream/config/stream_config.h"

#define STUCK_AFTER_KEY  "holdwater.stuck_after"
#define STUCK_AFTER_FORM "metadata " STUCK_AFTER_KEY " must be a time such as 10m, or off"
#define STUCK_AFTER_OFF  INT64_MAX

/* The result is 0 if the metadata lacks the setting, and negative if its value is invalid. */
int64_t stuck_after_ns(const MetaPair *pairs, size_t count);
