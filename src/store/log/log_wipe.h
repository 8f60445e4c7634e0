/* Wiping: the log writes zeros over what its files hold outside the blocks of its segments.
 *
 * A spare is dirty when it was a segment with dead copies of live messages or with erased ones that
 * no pass has picked (log_traces.h), or when a start found it, as a spare or a segment. The log
 * reuses such a spare as it is, and wipes what its new blocks have not covered when it goes on to
 * the next segment. So old bytes lie only in dirty spares, behind the last block of the head, and
 * in segments whose traces say so. No block that a start may read is ever written to. */
#pragma once

#include "store/log/log.h"

/* Any thread. The next block goes to a new segment, if the head is still that one and a spare is
 * there. */
void log_leave_segment(Log *log, uint64_t segment);

/* Any thread. The log wipes all that it has given up so far. Returns a number for log_is_wiped. */
uint64_t log_wipe(Log *log);
bool log_is_wiped(const Log *log, uint64_t wipe);
/* Once a wipe is over: the dirty files that it could neither overwrite nor remove. The next wipe
 * tries them again. */
uint64_t log_unwiped_files(const Log *log);
/* Since the start. Any thread. */
uint64_t log_wiped_bytes(const Log *log);
