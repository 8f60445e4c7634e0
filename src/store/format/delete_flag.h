/* The flag of an entry whose messages only mark keys or objects as deleted. Such an entry passes
 * storage limits and a full disk, as a purge does. The leader sets the flag
 * (stream/write/purge/delete_marker.h), so followers and replays need not judge the entry. */
#pragma once

#include "store/format/record.h"

/* Record.flags of RECORD_PUBLISH and of the batch types. */
enum { RECORD_DELETES = 0x04 };

static inline bool record_is_delete(const Record *record) {
    return record->flags & RECORD_DELETES &&
           (record->type == RECORD_PUBLISH || record_type_is_batch(record->type));
}
