/* IndexFilter: a Bloom filter of an index file's subjects, so that the search for a new key reads
 * no block. It is made from the file's texts, and is kept only in memory. A file whose filter is
 * missing or unfinished may have any subject. */
#pragma once

#include "io/atomic_count.h"
#include "store/index_file/index_file.h"

enum { INDEX_FILTER_WORDS = 8 };

/* A subject has one bit in each word of one cache line. */
typedef struct IndexFilterLine {
    uint64_t words[INDEX_FILTER_WORDS];
} IndexFilterLine;

/* Zero-initialised is missing. Other threads read the lines only after is_whole. */
typedef struct IndexFilter {
    AtomicCount is_whole;
    IndexFilterLine *lines;
    uint64_t line_count;
    char *memory;
    uint32_t filled;     /* so many blocks of texts are in it */
    AtomicCount is_busy; /* a thread is filling it; that stays set if the texts are unreadable */
    AtomicCount misses;  /* of searches that had to read the file */
} IndexFilter;

/* Makes the filter of a file that was just written, if the memory has room for it. It may take the
 * place of `replaced` bytes of filters that are about to go. is_hurried: NULL, or it stops once
 * that is not 0. Blocking. */
void index_filter_make(IndexFile *file, uint64_t replaced, const AtomicCount *is_hurried);
/* Begins or continues the filter of a file that lacks one, if searches have missed it. It reads
 * about *budget subjects at most, and takes them off. Blocking; any thread. */
void index_filter_catch_up(IndexFile *file, uint64_t *budget);
void index_filter_done(IndexFilter *filter);

/* A search has read the file in vain. Any thread. */
void index_filter_note_miss(const IndexFile *file);
/* What the filters of all files take. */
uint64_t index_filter_total_bytes(void);

static inline bool index_filter_is_whole(const IndexFilter *filter) {
    return atomic_count_observe(&filter->is_whole) != 0;
}

/* 0: it is not whole. */
static inline uint64_t index_filter_bytes(const IndexFilter *filter) {
    return index_filter_is_whole(filter) ? filter->line_count * sizeof *filter->lines : 0;
}

static inline IndexFilterLine *index_filter_line(const IndexFilter *filter, uint64_t hash) {
    return &filter->lines[(unsigned __int128)hash * filter->line_count >> 64];
}

/* The hash's high bits have chosen the line, so the product brings the others up. */
static inline uint64_t index_filter_bit(uint64_t hash, unsigned word) {
    return UINT64_C(1) << (hash * UINT64_C(0x9e3779b97f4a7c15) >> (58 - 6 * word) & 63);
}

/* True: the file has no subject with that index_file_hash. */
static inline bool index_filter_excludes(const IndexFilter *filter, uint64_t hash) {
    if (!index_filter_is_whole(filter))
        return false;
    const IndexFilterLine *line = index_filter_line(filter, hash);
    uint64_t missing = 0;
#pragma GCC unroll 8
    for (unsigned word = 0; word < INDEX_FILTER_WORDS; word++)
        missing |= index_filter_bit(hash, word) & ~line->words[word];
    return missing != 0;
}

static inline void index_filter_prefetch(const IndexFilter *filter, uint64_t hash) {
    if (index_filter_is_whole(filter))
        __builtin_prefetch(index_filter_line(filter, hash));
}
