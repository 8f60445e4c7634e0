/* How fast the helper fills a spare segment with zeros. Each step of a commit waits for the write
 * of zeros that is under way. So on a slow disk, while there are small commits and the spare will
 * be ready in time, the helper makes small writes and pauses between them. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "store/format/record.h"

enum {
    SPARE_WRITE_BYTES_PACED = 256 * 1024,
    SPARE_WRITE_BYTES_GENTLE = 512 * 1024, /* in a hurry, while small puts wait behind an upload */
    SPARE_SLOW_WRITE_MS = 4,               /* a write that takes so long shows a slow disk */
    SPARE_SMALL_COMMIT_BYTES_MAX = 64 * 1024,
    SPARE_QUIET_MS = 50, /* without a small commit, pauses end: the log may wait for this spare */
    SPARE_PAUSE_WRITES = 3, /* a pause lasts as long as so many writes, */
    SPARE_PAUSE_MS_MAX = 5, /* or this */
};

/* What the helper sees before a write. */
typedef struct SpareProgress {
    uint64_t now_ns;
    uint64_t done, bytes; /* of the spare */
    LogPosition head;
    uint64_t head_bytes; /* of that segment */
    uint64_t last_block;
    bool has_small_waits;
} SpareProgress;

/* Begins as zeros, but for may_pause. */
typedef struct SparePace {
    bool may_pause, is_disk_slow;
    LogPosition head;
    uint64_t last_block;
    uint64_t head_used; /* 0 until a commit: the head may still be in the segment before */
    uint64_t small_commit_ns, write_ns;
} SparePace;

typedef struct SpareWrite {
    uint64_t pause_ns; /* before it */
    size_t bytes;
} SpareWrite;

SpareWrite spare_pace_next(SparePace *pace, const SpareProgress *progress);
