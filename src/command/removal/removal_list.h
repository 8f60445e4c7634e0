/* Lists the removals of all streams of one account, in one pass over the log of each server's
 * backups. Its memory grows with the streams, and not with the log. Blocks. */
#pragma once

#include "command/stream_search.h"

/* Appends the object of removal_search_run. Its removals also name their "stream", and come the
 * latest first. Each stream has its latest and its largest few. */
void removal_list_run(StreamSearch *search, Buf *out);
