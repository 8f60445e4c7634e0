/* The log line for a deleted or purged stream. It has the last time at which the data existed, in
 * the form that "holdwater restore --at" takes. */
#pragma once

#include "jetstream/call/call.h"

typedef struct LoggedRemoval {
    Slice account, stream;
    int64_t time_ns;     /* of its entry */
    const ApiCall *call; /* NULL: another server has the request */
} LoggedRemoval;

void removal_log_deletion(const LoggedRemoval *removal);
void removal_log_purge(const LoggedRemoval *removal, Slice filter, uint64_t messages);
