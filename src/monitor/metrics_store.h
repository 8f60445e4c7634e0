/* The stats of the store on /metrics: holdwater_*. */
#pragma once

#include "io/disk_share.h"
#include "jetstream/start/jetstream.h"
#include "journal/maintenance/scrubber.h"
#include "journal/store_memory.h"
#include "store/log/log_stats.h"

typedef struct StoreStats {
    JournalSpace space;
    MemoryRoom memory;
    MemoryState memory_state;
    LogStats log;
    DiskShareStats share;
    ScrubStatus scrub;
    uint64_t blobs, blob_bytes, blobs_damaged;
} StoreStats;

/* On worker 0. */
void store_stats_take(const JetStream *js, StoreStats *out_stats);
void store_stats_write(const StoreStats *stats, const JetStreamUsage *usage, Status journal,
                       Slice labels, Buf *out);
