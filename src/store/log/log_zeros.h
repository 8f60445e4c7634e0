/* Zeros: decides who fills the space of the log with zeros ahead of its blocks.
 *
 * A commit into space that was never written changes metadata too, and a small one then takes up to
 * twice as long. While the log grows slowly, the helper fills a new segment with zeros, and few
 * commits meet that burst. A log that grows fast would often wait behind it, so there a new segment
 * is only allocated. A small block now and then brings the zeros for the next ones; large blocks
 * need none. Private to this folder. */
#pragma once

#include "io/disk.h"
#include "store/log/log.h"

typedef struct LogZeros {
    uint64_t lap_bytes, lap_began_ns; /* the log measures its pace in laps of equal length */
    bool was_lap_fast;
    AtomicCount is_hurried;     /* any thread: the spare that is being made needs no more zeros */
    uint64_t written_to;        /* in the head: the rest is only allocated */
    unsigned small_until_zeros; /* blocks, since the last large one */
} LogZeros;

/* After the log has opened the file of its head, and knows its offset there. */
void log_zeros_on_head(Log *log);
/* How a new spare is to be made. */
DiskZeros log_zeros_for_spare(const Log *log);
/* Once for each block: how many zeros its write brings along, behind its bytes. */
uint64_t log_zeros_for_block(Log *log, uint64_t bytes);
