/* Zeros: decides who fills the space of the log with zeros ahead of its blocks.
 *
 * A commit into space that was never written changes metadata too, and a small one then takes up to
 * twice as long. While the log grows slowly, the helper fills a new segment with zeros, and few
 * commits meet that burst. A log that grows fast would often wait behind it, so there a new segment
 * is only allocated. The helper then fills it piece by piece, in step with the smallest blocks that
 * use up the head; large blocks need no zeros. Where the head still lacks them, a small block now
 * and then brings the zeros for the next ones. Private to this folder. */
#pragma once

#include "io/disk.h"
#include "io/try_lock.h"
#include "store/log/log.h"

/* Zeros for a spare that has never held a block. */
typedef struct ZerosPiece {
    uint64_t spare, spare_bytes;
    uint64_t offset, bytes; /* it begins at the first unwritten space from offset on */
} ZerosPiece;

typedef struct LogZeros {
    uint64_t lap_bytes, lap_began_ns; /* the log measures its pace in laps of equal length */
    bool was_lap_fast;
    AtomicCount is_hurried;     /* any thread: the spare that is being made needs no more zeros */
    uint64_t written_to;        /* in the head: the rest is only allocated */
    unsigned small_until_zeros; /* blocks, since the last large one */

    ZerosPiece next; /* its bytes are what the head's blocks have run ahead */
    bool is_piece_out;
    char *buffer;   /* the helper's; never written, so it takes no memory */
    TryLock *lock;  /* the helper holds it while it writes a piece; it guards may_write */
    bool may_write; /* the spare of the piece that is out is still as it was */
} LogZeros;

void log_zeros_init(LogZeros *zeros);
void log_zeros_done(LogZeros *zeros);

/* After the log has opened the file of its head, and knows its offset there. */
void log_zeros_on_head(Log *log);
/* How a new spare is to be made. */
DiskZeros log_zeros_for_spare(const Log *log);
/* Once for each block: how many zeros its write brings along, behind its bytes. */
uint64_t log_zeros_for_block(Log *log, uint64_t bytes);
/* After a block of that size has been handed back: gives the helper a piece if one is due. */
void log_zeros_keep_step(Log *log, uint64_t bytes);
/* Before a spare is renamed, cut or removed. Waits for a piece that is being written, and cancels
 * one that has not begun. */
void log_zeros_leave_spare(Log *log, uint64_t spare);

/* On the helper. Returns the offset of the next piece. After a failure that is the spare's end, so
 * commits bring the remaining zeros. */
uint64_t log_zeros_write_piece(Log *log, const char *path, ZerosPiece piece);
/* Back on the log thread. */
void log_zeros_on_piece(Log *log, uint64_t next_offset);
