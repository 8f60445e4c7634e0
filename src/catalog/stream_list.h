/* The streams of an account in the order of their names, for callers outside the catalog. */
#pragma once

#include "stream/call/jetstream_root.h"
#include "stream/config/stream_config.h"

typedef struct ListedStream {
    const StreamConfig *config; /* borrowed until the catalog changes */
    int64_t created_ns;
} ListedStream;

/* Up to max streams whose names come after `after`, in arena. Returns their number. */
size_t catalog_streams_after(const Catalog *catalog, Slice account, Slice after, size_t max,
                             Arena *arena, ListedStream **out_streams);
