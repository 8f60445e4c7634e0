#include "store/log/log_zeros.h"

#include "base/arith.h"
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
    /* A piece has about 64 KiB. A commit may wait behind it in the disk. */
    PIECE_PARTS = 1024,
    PIECE_BYTES_MAX = 256 * 1024,
    /* Blocks from this size on would need so many pieces that a throttled disk delays commits. */
    NO_PIECES_FROM_BYTES = 16 * 1024,
    /* The helper is faster than the log by this share, so that it ends before the head does. */
    LEAD_SHARE = 8,
};

void log_zeros_init(LogZeros *zeros) {
    *zeros = (LogZeros){.lock = try_lock_new()};
}

void log_zeros_done(LogZeros *zeros) {
    io_memory_free(zeros->buffer, PIECE_BYTES_MAX);
    try_lock_free(zeros->lock);
}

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

/* --- the next segment, in step with the head --- */

void log_zeros_keep_step(Log *log, uint64_t bytes) {
    LogZeros *zeros = &log->zeros;
    ZerosPiece *next = &zeros->next;
    const Segment *spare = log_find_spare(log, BLOCK_ALIGN);

    if (log->options.sync_interval_ns || zeros->small_until_zeros > 0 ||
        bytes >= NO_PIECES_FROM_BYTES || !spare || !spare->is_new)
        return;
    /* A larger one would take several times the log's own bytes, and that delays commits. */
    if (spare->bytes > log_head_segment(log)->bytes)
        return;
    if (spare->number != next->spare) {
        if (zeros->is_piece_out)
            return;
        *next = (ZerosPiece){.spare = spare->number};
    }
    const uint64_t step = bytes + bytes / LEAD_SHARE;
    next->bytes += step;
    next->spare_bytes = spare->bytes;

    const uint64_t usual = log->options.segment_bytes / PIECE_PARTS;
    if (zeros->is_piece_out || next->offset >= spare->bytes || next->bytes < usual)
        return;
    ZerosPiece piece = *next;
    piece.bytes = least(least(next->bytes, usual + step), PIECE_BYTES_MAX);
    piece.bytes -= piece.bytes % BLOCK_ALIGN;
    if (piece.bytes == 0)
        return;
    next->bytes -= piece.bytes;
    zeros->is_piece_out = zeros->may_write = true;
    log_submit_zeros(log, piece);
}

void log_zeros_leave_spare(Log *log, uint64_t spare) {
    LogZeros *zeros = &log->zeros;
    if (!zeros->is_piece_out || zeros->next.spare != spare)
        return;
    try_lock_take(zeros->lock);
    zeros->may_write = false;
    try_lock_release(zeros->lock);
}

/* The log syncs the file when it becomes the head. */
static uint64_t write_piece(LogZeros *zeros, const char *path, ZerosPiece piece) {
    DiskFile *file;
    if (disk_open(path, DISK_WRITE | DISK_DIRECT, &file) != OK)
        return piece.spare_bytes;
    if (zeros->buffer == NULL)
        zeros->buffer = io_memory_new(PIECE_BYTES_MAX);
    const uint64_t from = disk_unwritten_from(file, piece.offset);
    const uint64_t bytes = least(piece.bytes, minus_or_zero(piece.spare_bytes, from));
    const struct iovec part = {zeros->buffer, bytes};
    const bool is_written = bytes > 0 && disk_write(file, &part, 1, from) == OK;
    disk_close(file);
    return is_written ? from + bytes : piece.spare_bytes;
}

uint64_t log_zeros_write_piece(Log *log, const char *path, ZerosPiece piece) {
    LogZeros *zeros = &log->zeros;
    try_lock_take(zeros->lock);
    const uint64_t next_offset = zeros->may_write ? write_piece(zeros, path, piece) : piece.offset;
    try_lock_release(zeros->lock);
    return next_offset;
}

void log_zeros_on_piece(Log *log, uint64_t next_offset) {
    log->zeros.is_piece_out = false;
    log->zeros.next.offset = next_offset;
}
