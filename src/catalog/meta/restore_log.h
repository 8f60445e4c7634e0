/* Tells the log how a server that was restored from a backup gets on: whom it waits for, and when
 * it is healthy. On the catalog's worker. */
#pragma once

#include "catalog/catalog.h"

/* Zero it. */
typedef struct RestoreLog {
    uint64_t line_hash; /* of the last line */
    uint64_t due_ns;
} RestoreLog;

void restore_log_tick(RestoreLog *log, Catalog *catalog);
