/* Look-ups in index files return no errors. A caller that must not wait for the disk, or must
 * survive a lost block, runs them in a function that is abandoned (by longjmp) at such a block.
 *
 * So at each look-up, that function must own nothing that its cookie does not lead to, and must
 * have made no change that a second run would repeat. The readers of store/index_file and
 * stream/index keep to this. Calls may be nested, on any thread. */
#pragma once

#include "store/index_file/index_stack.h"

typedef void IndexLookups(void *cookie);

typedef struct IndexBlock {
    IndexFile *file; /* borrowed */
    uint64_t number;
} IndexBlock;

/* Never waits. False: neither the block cache nor the page cache has a good copy of *out_missing.
 */
MUST_CHECK bool index_try(IndexLookups *lookups, void *cookie, IndexBlock *out_missing);
/* Waits for the disk, and fails as index_block_load does. */
MUST_CHECK Status index_try_blocking(IndexLookups *lookups, void *cookie);

/* Brings it into the block cache. ERR_CORRUPT: not even parity gives it, so its file is lost.
 * ERR_FULL: no descriptor. Blocking, for up to 16 s while the disk gives errors. */
MUST_CHECK Status index_block_load(IndexBlock block);
bool index_stack_has_lost_file(const IndexStack *stack);

/* From push to pop, a local buffer is freed if its function is abandoned. */
typedef struct IndexCleanup {
    struct IndexCleanup *outer;
    Buf *buf;
} IndexCleanup;
void index_cleanup_push(IndexCleanup *cleanup, Buf *buf);
void index_cleanup_pop(const IndexCleanup *cleanup);
