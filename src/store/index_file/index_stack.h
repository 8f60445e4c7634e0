/* IndexStack: the index files of one stream, read as one. It never changes, so any thread may read
 * it. A checkpoint makes the next stack, which shares the older files (index_stack_write.h).
 *
 * Each file has the messages of a range of sequences, above those of the file before it. A patch
 * says what has happened to them since. Pages and subjects are numbered through all files.
 *
 * A file also has an entry for each subject that changed in its time, with the count, first and
 * last message in the whole stack. That makes the subject's older entry stale. An entry with no
 * messages is stale itself. */
#pragma once

#include "store/index_file/index_layout.h"

typedef struct IndexLevel {
    IndexFile *file; /* a reference */
    const IndexFilePage *pages;
    size_t first_page;
    uint32_t first_ordinal;
} IndexLevel;

/* Read only. */
typedef struct IndexStack {
    IndexLayout layout;
    Buf layout_bytes; /* index_layout_write */
    /* One for each file, and one more that has only the two totals. */
    IndexLevel levels[INDEX_FILES_MAX + 1];
    size_t len, page_count;
    uint32_t ordinal_count; /* stale ones too */
    uint64_t message_count; /* without the removed ones */
    uint8_t *page_patches;  /* for each page, which lists of the patch concern it */
    uint64_t *stale;        /* a bit for each ordinal */
} IndexStack;

/* Where a stream's index files are. */
typedef struct IndexFolder {
    const char *dir;
    uint32_t group;
    const char *store_dir; /* has their positions files and parity files; NULL: not used */
} IndexFolder;

/* <dir>/<group>.<generation>.run. Owned. */
char *index_folder_path(IndexFolder folder, uint64_t generation);
/* index_file_open with the folder's parity file; without options if check is NULL. */
MUST_CHECK Status index_folder_open(IndexFolder folder, uint64_t generation, const Cipher *cipher,
                                    IndexCheck *check, IndexFile **out_file);

/* Takes the layout's patch if it succeeds. It fails as index_file_open does, and with ERR_CORRUPT
 * if the files and the patch do not fit together; *out_failed is then the file's generation.
 * Blocking. */
MUST_CHECK Status index_stack_open(IndexFolder folder, IndexLayout *layout, const Cipher *cipher,
                                   IndexCheck *check, uint64_t *out_failed, IndexStack **out_stack);
/* This builds on files that were opened: the first ones of lower, and newest, which it takes. */
MUST_CHECK Status index_stack_on(const IndexStack *lower, IndexFile *newest, IndexLayout *layout,
                                 IndexStack **out_stack);
/* NULL-safe. */
void index_stack_free(IndexStack *stack);

/* O(ordinals / 64). */
uint64_t index_stack_stale_count(const IndexStack *stack);
bool index_stack_has_file(const IndexStack *stack, uint64_t generation);
/* The generation of the oldest file that index_file_is_failing; 0 = none. */
uint64_t index_stack_failing(const IndexStack *stack);
/* Bytes of the live records of all files, by log segment. */
const IndexFileSegment *index_stack_segments(const IndexStack *stack, size_t *out_count);

/* Calls each for the messages of one file of a layout, as index_file_read_places does, but with
 * the patch applied, and from the positions file if that has more of them. */
uint64_t index_stack_read_places(IndexFolder folder, const IndexLayout *layout, size_t level,
                                 void (*each)(void *cookie, uint64_t seq, LogPosition place),
                                 void *cookie);

/* ---- messages ---- */

enum { INDEX_LOOKUP_RECENT = 8 };

/* Remembers the current entries of stale subjects, and the last messages. Zero-initialised is
 * empty. It belongs to one stack and one thread. */
typedef struct IndexLookup {
    struct IndexSuccessor *known;
    uint32_t mask;
    Buf text;
    struct IndexRecent {
        uint64_t key; /* 0 = free */
        IndexFileMessage message;
    } recent[INDEX_LOOKUP_RECENT];
} IndexLookup;
void index_lookup_done(IndexLookup *lookup);

static inline const IndexLevel *index_stack_level_of_page(const IndexStack *stack, size_t page) {
    const IndexLevel *level = stack->levels;
    while (page >= level[1].first_page)
        level++;
    return level;
}

/* As its file has it. */
static inline const IndexFilePage *index_stack_page(const IndexStack *stack, size_t page) {
    const IndexLevel *level = index_stack_level_of_page(stack, page);
    return &level->pages[page - level->first_page];
}

/* The first sequence above the pages of the first `levels` files. */
uint64_t index_stack_end(const IndexStack *stack, size_t levels);
/* False when no file has a page of that number. O(log pages). */
bool index_stack_find_page(const IndexStack *stack, uint64_t number, size_t *out_page);
/* A bit for each of its messages that was not removed. */
void index_stack_live(const IndexStack *stack, size_t page, uint64_t *out_live);

/* The i-th sequence of the page, which is live. O(1); a look-up by text in each later file if its
 * subject has changed since. */
void index_stack_message(const IndexStack *stack, IndexLookup *lookup, size_t page, unsigned i,
                         IndexFileMessage *out_message);
/* This skips that look-up, so the subject may be stale, and then a next of 0 may be wrong. */
void index_stack_stored(const IndexStack *stack, size_t page, unsigned i,
                        IndexFileMessage *out_message);
/* This suits a message that may be asked for several times in a row. */
void index_stack_recall(const IndexStack *stack, IndexLookup *lookup, size_t page, unsigned i,
                        IndexFileMessage *out_message);
/* As index_file_prefetch_message and index_file_page_places. */
void index_stack_prefetch_message(const IndexStack *stack, size_t page, unsigned i, unsigned step);
bool index_stack_page_places(const IndexStack *stack, size_t page, LogPosition *out_least,
                             LogPosition *out_greatest);

/* ---- subjects ---- */

/* As in a stream of events, and unlike a bucket. */
static inline bool index_has_few_subjects(uint64_t subjects, uint64_t messages) {
    return subjects * 16 <= messages;
}

static inline bool index_stack_is_stale(const IndexStack *stack, uint32_t ordinal) {
    return index_file_bit(stack->stale, ordinal);
}

/* Its current entry; false when it has no message. One or two cache misses for each file. */
bool index_stack_find(const IndexStack *stack, Slice subject, uint32_t *out_ordinal);
/* This searches the first `levels` files alone. */
bool index_stack_find_below(const IndexStack *stack, size_t levels, Slice subject,
                            uint32_t *out_ordinal);
/* These are as those of index_file.h. */
void index_stack_prefetch(const IndexStack *stack, Slice subject, unsigned step);
void index_stack_subject(const IndexStack *stack, uint32_t ordinal, IndexFileSubject *out_subject);
void index_stack_subject_text(const IndexStack *stack, uint32_t ordinal, Buf *out);
void index_stack_common_prefix(const IndexStack *stack, Buf *out);
