/* SystemBacklog: the requests of one account to $SYS.REQ that wait for the main worker. They arrive
 * on worker 0, which alone touches it. */
#pragma once

#include "bus/bus.h"

typedef struct SystemBacklog { /* private; begins as zero */
    size_t bytes;
    bool is_full; /* the log has told so */
} SystemBacklog;

/* What the request weighs, to be given back when it has ended. 0: the backlog is full, and the
 * request was answered with an error. */
size_t system_backlog_enter(SystemBacklog *backlog, Account *asker, const Message *request);
void system_backlog_leave(SystemBacklog *backlog, size_t bytes);
