#include "store/log/log_zeros.h"

#include "io/clock.h"
#include "store/log/log_private.h"

enum {
    /* Parts of a whole segment of 64 MiB: a large block has 128 KiB, and zeros at most 1 MiB. */
    LARGE_BLOCK_PARTS = 512,
    ZEROS_PARTS = 64,
    /* A commit zeroes room for so many blocks of its own size. It is the slowest of them. */
    ZEROED_BLOCKS = 32,
    /* The second lap of a burst tells its pace. It ends before a new store's first segment does. */
    LAP_PARTS = 64,
    /* From about this pace on, the helper's burst delays more commits than zeros by 1 MiB do. */
    FAST_LAP_MS = 500,
    /* So many small blocks may lie between large ones, as the names of objects do. */
    SMALL_IN_ROW_MAX = 16,
};

void log_zeros_on_head(Log *log) {
    if (log->zeros.lap_began_ns == 0)
        log->zeros.lap_began_ns = clock_mono_ns();
    /* With sync_interval no commit waits for metadata. */
    log->zeros.written_to =
        log->options.sync_interval_ns ? UINT64_MAX : disk_unwritten_from(log->file, log->offset);
}

DiskZeros log_zeros_for_spare(const Log *log) {
    return log->zeros.was_lap_fast ? ZEROS_ALLOCATED : ZEROS_WRITTEN;
}

/* A lap begins where the last one has ended, so the pause before a large block counts. */
static void measure_pace(Log *log, uint64_t bytes) {
    LogZeros *zeros = &log->zeros;
    zeros->lap_bytes += bytes;
    if (zeros->lap_bytes < log->options.segment_bytes / LAP_PARTS)
        return;
    const uint64_t now_ns = clock_mono_ns();
    zeros->was_lap_fast = now_ns - zeros->lap_began_ns < (uint64_t)FAST_LAP_MS * NS_PER_MS;
    if (zeros->was_lap_fast)
        atomic_count_set(&zeros->is_hurried, true);
    zeros->lap_began_ns = now_ns;
    zeros->lap_bytes = 0;
}

uint64_t log_zeros_for_block(Log *log, uint64_t bytes) {
    LogZeros *zeros = &log->zeros;
    uint64_t end = log->offset + bytes;

    measure_pace(log, bytes);
    if (bytes >= log->options.segment_bytes / LARGE_BLOCK_PARTS)
        zeros->small_until_zeros = SMALL_IN_ROW_MAX + 1;
    else if (zeros->small_until_zeros > 0)
        zeros->small_until_zeros--;
    if (zeros->small_until_zeros > 0 || end <= zeros->written_to)
        return 0;
    uint64_t room = log_head_segment(log)->bytes - end;
    uint64_t ahead = log->options.segment_bytes / ZEROS_PARTS & ~(uint64_t)(BLOCK_ALIGN - 1);
    if (ahead > ZEROED_BLOCKS * bytes)
        ahead = ZEROED_BLOCKS * bytes;
    zeros->written_to = end + (ahead < room ? ahead : room);
    return zeros->written_to - end;
}
