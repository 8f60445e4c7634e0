/* Gives the end of a closed segment back to the file system.
 *
 * Readers notice lost blocks by the block numbers of the next segment. So a segment may be
 * shortened only after that one has been recycled, which leaves a gap in the numbers anyway. */
#pragma once

#include "store/log/log.h"

/* Truncates the segment after the block that holds `last`. The caller has proved that nobody needs
 * a later record. Does nothing if the segment may not be shortened. Any thread; returns at once. */
void log_shorten(Log *log, LogPosition last);
