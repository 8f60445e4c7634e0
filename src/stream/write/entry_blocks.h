/* Tries the index look-ups that an entry will make (stream_index.h). False: a block is missing, and
 * all that are known to be missing are being read. These functions foresee the usual cases; any
 * other look-up is still right, but may wait for the disk. */
#pragma once

#include "stream/message/stream_index.h"

/* For its apply, apart from the expiry before it. */
bool entry_has_blocks(Stream *stream, const Record *record);
/* For stream_expire. */
bool expiry_has_blocks(Stream *stream, int64_t now_ns, uint64_t max);
/* For the decision on a publish or batch that is being appended, and the expiry before it. */
bool draft_has_blocks(Stream *stream, const Record *draft);
