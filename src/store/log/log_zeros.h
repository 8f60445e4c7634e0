/* Zeros: decides which space of the log is filled with zeros ahead of its blocks.
 *
 * A commit into space that was never written changes metadata too, and a small one then takes up to
 * twice as long. So the helper fills new segments with zeros. But that writes every byte twice,
 * which halves the rate of large blocks where the disk is the limit. After a segment of large
 * blocks the next new one is therefore only allocated. If small blocks follow there, one of them
 * now and then brings the zeros for the next ones. Private to this room. */
#pragma once

#include "io/disk.h"
#include "store/log/log.h"

typedef struct LogZeros {
    uint64_t first_block;     /* of the head segment; 0 after a start */
    bool were_blocks_large;   /* on average, in the segment before the head */
    uint64_t unwritten_spare; /* the number of the last spare that was only allocated */
    bool is_head_unwritten;
    uint64_t written_to;   /* in such a head */
    unsigned small_in_row; /* blocks */
} LogZeros;

/* Before the spare of that number becomes the head. */
void log_zeros_on_roll(Log *log, uint64_t spare_number);
/* How the new spare of that number is to be made. */
DiskZeros log_zeros_for_spare(Log *log, uint64_t spare_number);
/* Once for each block that is synced: how many zeros its write brings along, behind its bytes. */
uint64_t log_zeros_for_block(Log *log, uint64_t bytes);
