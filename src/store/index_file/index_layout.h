/* IndexLayout: which index files a stream has below its newest one, and what had happened to their
 * messages when that was written. A checkpoint holds it. All numbers are varints:
 *
 *   files   count, then the generation of each, oldest first
 *   pages   count, then for each the distance of its number to the previous one, how many of its
 *           256 sequences are absent, and these: one byte each if they are fewer than 32, nothing
 *           if they are all, or else 32 bytes with a bit for each that is present
 *   edits   count, then for each the distance of its sequence, its size and its next
 *   moves   count, then for each the distance of its sequence and, zigzag, that of its position
 *
 * A stream with one file has no bytes. */
#pragma once

#include "store/index_file/index_patch.h"

enum { INDEX_FILES_MAX = 63 }; /* of a stream; beyond that they are merged */

/* Their generations, oldest first. */
typedef struct IndexFileList {
    uint64_t at[INDEX_FILES_MAX];
    size_t len;
} IndexFileList;

typedef struct IndexLayout {
    IndexFileList files; /* with the newest */
    IndexPatch patch;
} IndexLayout;

void index_layout_write(const IndexLayout *layout, Buf *out);
/* newest: the generation of that file. False: the bytes make no sense. */
bool index_layout_parse(Slice bytes, uint64_t newest, IndexLayout *out_layout);
/* This parses the files alone, and costs O(files). */
bool index_layout_parse_files(Slice bytes, uint64_t newest, IndexFileList *out_files);
void index_layout_done(IndexLayout *layout);
