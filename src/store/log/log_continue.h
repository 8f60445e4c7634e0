/* Opens a recovered log for writing: begins an epoch, and chooses where the next block goes.
 * Private to log_recovery.c. */
#pragma once

#include "store/format/block.h"
#include "store/log/log.h"

/* What recovery found at the end of the log. */
typedef struct LogEnd {
    bool has_last;        /* the log has a block */
    BlockHead last;       /* the newest one, good or rotten */
    LogPosition last_end; /* where it ends */
    uint64_t durable;     /* the highest watermark that SUPER or a block names */
    uint64_t epoch_max;
    bool is_rotten; /* the last durable blocks are damaged or missing */
} LogEnd;

MUST_CHECK Status log_continue(Log *log, const LogEnd *end);
