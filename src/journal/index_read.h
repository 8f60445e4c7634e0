/* IndexRead: brings a block of an index file into the block cache, on another thread. */
#pragma once

#include "journal/journal.h"
#include "store/index_file/index_try.h"

typedef struct IndexRead IndexRead;

/* Calls done in a later turn, also if the read has failed; then the IndexRead is gone. The journal
 * must have an offload pool. */
IndexRead *index_read_begin(Journal *journal, IndexBlock block, void (*done)(void *cookie),
                            void *cookie);
/* done is not called. */
void index_read_cancel(IndexRead *read);
