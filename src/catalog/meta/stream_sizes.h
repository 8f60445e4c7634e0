/* Leaders tell all catalogs how large their streams are, so that placement can count that
 * (Asset.bytes). A size is told within a second when it has changed by 3 %. It is not stored, and
 * release 0.2.0 tells none. On the catalog's worker. */
#pragma once

#include "stream/call/jetstream_root.h"

/* Zero has all sizes told with the next tick. */
typedef struct SizeReports {
    uint64_t server_bytes, catalog_index; /* at the last tick */
    uint64_t busy_until_ns; /* after that the server is idle, and its streams are not looked at */
    uint64_t repeat_ns;     /* when all sizes are told again, as a message may be lost */
} SizeReports;

/* What a stream holds at least while that size is the last one that its leader has told. */
uint64_t stream_sizes_least(uint64_t told);

/* Each second. O(streams) on each worker, unless the server is idle. */
void stream_sizes_tick(Catalog *catalog, SizeReports *reports);
void stream_sizes_on_message(Catalog *catalog, Slice body);
