/* Finds the blocks in the bytes of a segment, also behind damage. Recovery and the tools for whole
 * stores use it, so that both see the same blocks. */
#pragma once

#include "base/slice.h"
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
