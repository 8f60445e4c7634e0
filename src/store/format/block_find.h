/* Finds the blocks in the bytes of a segment, also behind damage. Recovery and the tools for whole
 * stores use it, so that both see the same blocks. */
#pragma once

#include "base/slice.h"
#include "io/disk.h"
#include "store/format/block.h"

typedef struct SegmentBytes {
    Slice bytes;
    uint64_t number;
    const uint8_t *store_id; /* NULL: it is not known, and any will do */
} SegmentBytes;

/* The first block that begins at or after `at` and may follow previous (NULL: any may), by either
 * of its heads. Does not check the body. False: there is none. */
bool block_find(const SegmentBytes *segment, uint64_t at, const BlockHead *previous,
                BlockHead *out_head, bool *out_are_heads_good);
/* The first end of a block after `from` in a segment's file, by the head that each block ends with.
 * store_id may be NULL. 0: none can be read. Blocking. */
uint64_t block_find_end(DiskFile *file, uint64_t segment, const uint8_t *store_id, uint64_t from);
