#include "store/log/log_zeros.h"

#include "io/clock.h"
#include "store/log/log_private.h"

enum {
    /* Parts of a whole segment: a large block has 512 KiB of its 64 MiB, and zeros come by 1 MiB.
     */
    LARGE_BLOCK_PARTS = 128,
    ZEROS_PARTS = 64,
    /* So many small blocks may lie between large ones, as the names of objects do. */
    SMALL_IN_ROW_MAX = 16,
};

static uint64_t large_block_bytes(const Log *log) {
    return log->options.segment_bytes / LARGE_BLOCK_PARTS;
}

void log_zeros_on_roll(Log *log, uint64_t spare_number) {
    uint64_t blocks = log->number_next - log->zeros.first_block;
    log->zeros = (LogZeros){
        .first_block = log->number_next,
        .were_blocks_large = blocks > 0 && log->offset / blocks >= large_block_bytes(log),
        .unwritten_spare = log->zeros.unwritten_spare,
        .is_head_unwritten = spare_number == log->zeros.unwritten_spare,
    };
}

DiskZeros log_zeros_for_spare(Log *log, uint64_t spare_number) {
    if (!log->zeros.were_blocks_large)
        return log_has_small_waits(log, clock_mono_ns()) ? ZEROS_WRITTEN_GENTLY : ZEROS_WRITTEN;
    log->zeros.unwritten_spare = spare_number;
    return ZEROS_ALLOCATED;
}

uint64_t log_zeros_for_block(Log *log, uint64_t bytes) {
    LogZeros *zeros = &log->zeros;
    uint64_t end = log->offset + bytes;

    if (!zeros->is_head_unwritten)
        return 0;
    zeros->small_in_row = bytes < large_block_bytes(log) ? zeros->small_in_row + 1 : 0;
    if (zeros->small_in_row <= SMALL_IN_ROW_MAX || end <= zeros->written_to)
        return 0;
    uint64_t room = log_head_segment(log)->bytes - end;
    uint64_t ahead = log->options.segment_bytes / ZEROS_PARTS & ~(uint64_t)(BLOCK_ALIGN - 1);
    zeros->written_to = end + (ahead < room ? ahead : room);
    return zeros->written_to - end;
}
