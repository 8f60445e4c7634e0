/* IndexFileMerge: the state of merging an older index file and the new messages into one file.
 * Private to index_file/.
 *
 * What nothing happened to is taken over as it stands: subjects without new or removed messages
 * keep their states and chains, their pages the columns, the hash its buckets. */
#pragma once

#include "base/vec.h"
#include "store/index_file/index_writer.h"

/* The messages of a subject that has new or removed ones, as far as they were met: from the last to
 * the first. */
typedef struct IndexFileChain {
    uint64_t nearest, last, count; /* nearest: the one met last */
} IndexFileChain;

typedef struct IndexFileFresh {
    uint64_t hash;
    uint32_t ordinal;
} IndexFileFresh;

enum { INDEX_FILE_COMING = 32 };

typedef struct IndexFileMerge {
    const IndexFileInput *in;
    IndexFileWriter *out;

    uint32_t base_subjects, subject_count; /* in base, in the new one so far */
    uint32_t dead_count;                   /* subjects of base whose messages all went */
    uint64_t *dead, *touched; /* bits by ordinal of base; NULL: none. touched: some of its messages
                                 went */
    uint32_t *of_base;        /* ordinal of base -> new one, of those that are alive */
    uint64_t *chained;        /* bits by new ordinal: what has a chain */
    uint32_t *chained_before; /* by 64 of them: how many come before */
    IndexFileChain *chains;

    bool is_hash_kept; /* the buckets of base, with what is new in them */
    IndexFileBucket *buckets;
    IndexFileFresh coming[INDEX_FILE_COMING]; /* will be in them next */
    size_t coming_count;
    VEC(IndexFileFresh) fresh; /* come when the others are there */
    Buf text;                  /* the last one written */
    VEC(uint64_t) text_index;

    VEC(IndexFilePage) pages; /* from the last to the first */
    VEC(IndexFileSegment) segments;
    size_t segment_at; /* counted last */
    uint64_t slots_at, message_count;
} IndexFileMerge;

/* index_file_texts.c: texts, their index and the hash; numbers all subjects. */
void index_file_merge_texts(IndexFileMerge *merge);
/* What it left; nothing when there is nothing. */
void index_file_merge_free_hash(IndexFileMerge *merge);
void index_file_merge_free_of_base(IndexFileMerge *merge);

static inline bool index_file_bit(const uint64_t *bits, uint32_t i) {
    return bits && bits[i / 64] >> (i % 64) & 1;
}

/* NULL when nothing happened to the subject. */
static inline IndexFileChain *index_file_chain_of(const IndexFileMerge *merge, uint32_t ordinal) {
    uint64_t word = merge->chained[ordinal / 64];
    if (!(word >> (ordinal % 64) & 1))
        return NULL;
    return &merge->chains[merge->chained_before[ordinal / 64] +
                          bits_count(word & ((1ull << (ordinal % 64)) - 1))];
}
