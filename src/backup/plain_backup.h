/* PlainBackup: one copy of a store into a folder that is no repository, with its report. Blocks, on
 * any thread but a worker. */
#pragma once

#include "base/buf.h"
#include "io/atomic_count.h"

typedef struct PlainBackup {
    const char *dir, *target;
    Slice key; /* may be empty */
    bool is_repair, is_json;
    const AtomicCount *is_stopped; /* may be NULL */
    bool is_of_other_store;        /* a result: the target was refused for that */
} PlainBackup;

/* Returns the exit code (check_command.h). out, which is empty, gets the report, or with
 * STORE_NOT_DONE the reason. */
int plain_backup_run(PlainBackup *job, Buf *out);
