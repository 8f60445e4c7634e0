/* HISTORY: which history a store belongs to, as one line of text with a checksum. A restore, a
 * rescue and a forced failover each begin one, because the earlier one may go on elsewhere. A store
 * in its first history has no such file. */
#pragma once

#include "base/buf.h"

/* On the wire. */
typedef enum HistoryCause {
    HISTORY_FIRST,
    HISTORY_RESTORE,
    HISTORY_RESCUE,
    HISTORY_FAILOVER,
    HISTORY_CAUSES,
} HistoryCause;

/* All zeros: the first one. */
typedef struct History {
    uint64_t id; /* the wall time of its beginning, and above its parent's */
    uint64_t parent;
    HistoryCause cause;
} History;

History history_begin(History parent, HistoryCause cause);
const char *history_cause_name(HistoryCause cause);

/* "<id>_<parent>_<cause>". The first history does not parse. */
void history_write(Buf *out, History history);
bool history_parse(Slice text, History *out_history);

/* Both block. ERR_CORRUPT, ERR_IO. */
MUST_CHECK Status history_file_read(const char *dir, History *out_history);
MUST_CHECK Status history_file_write(const char *dir, History history);
