/* IndexPatch: what has happened to the messages of index files since these were written. */
#pragma once

#include <stdint.h>

#include "base/vec.h"
#include "store/index_file/index_file.h"

/* A page that has lost messages, with those that are left. */
typedef struct IndexPagePatch {
    uint64_t number, live[INDEX_FILE_PAGE_WORDS];
} IndexPagePatch;

/* size and next are those of IndexFileMessage. */
typedef struct IndexEdit {
    uint64_t seq;
    uint32_t size, next;
} IndexEdit;

typedef struct IndexMove {
    uint64_t seq;
    LogPosition place;
} IndexMove;

/* Zero-initialised is empty. Each list ascends by its first field. */
typedef struct IndexPatch {
    VEC(IndexPagePatch) pages;
    VEC(IndexEdit) edits;
    VEC(IndexMove) moves;
} IndexPatch;

void index_patch_done(IndexPatch *patch);
/* For lists that were filled in any order. */
void index_patch_sort(IndexPatch *patch);

/* NULL when the patch has none. O(log n). */
const IndexPagePatch *index_patch_page(const IndexPatch *patch, uint64_t number);
const IndexEdit *index_patch_edit(const IndexPatch *patch, uint64_t seq);
const IndexMove *index_patch_move(const IndexPatch *patch, uint64_t seq);
bool index_patch_removes(const IndexPatch *patch, uint64_t seq);

/* Borrows the part that concerns the pages [from, to). */
IndexPatch index_patch_range(const IndexPatch *patch, uint64_t from, uint64_t to);

/* Both in one; newer wins. Edits and moves of removed messages are left out. */
IndexPatch index_patch_join(const IndexPatch *older, const IndexPatch *newer);
