/* LogPrefetch: brings the log into the system's memory when single records are read here and there
 * of it, and there is room: a record that lies there costs a quarter of one that does not. What the
 * log writes goes past that memory, so a store is cold after a start, however large the machine.
 * Private to store/; of one reader, on its home. */
#pragma once

#include "store/log/log.h"

typedef struct LogPrefetch LogPrefetch;

/* ram_bytes: of the machine. */
LogPrefetch *log_prefetch_new(const Log *log, Worker *home, uint64_t ram_bytes);
/* After offload was stopped. */
void log_prefetch_free(LogPrefetch *prefetch);

/* False: the log is too large for the memory, so what is read in advance would only take the disk's
 * time, and push index blocks out of the page cache. */
bool log_prefetch_has_room(const LogPrefetch *prefetch);
/* A single record was not there. now_ns: monotonic. */
void log_prefetch_on_miss(LogPrefetch *prefetch, uint64_t now_ns);
