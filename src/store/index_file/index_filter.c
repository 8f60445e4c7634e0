#include "store/index_file/index_filter.h"

#include "base/arith.h"
#include "io/io_memory.h"
#include "io/memory_use.h"
#include "store/index_file/index_file_private.h"

enum {
    MEMORY_SHARE = 6, /* all filters together have at most this part of the limit */
    /* One in 1,100 absent subjects passes the largest filter, and one in 34 the smallest. */
    SUBJECT_BYTES_MAX = 2,
    SUBJECT_BYTES_MIN = 1,
    READ_BYTES = 128 * 1024, /* of texts at a time, or one block of them */
    STEP_SUBJECTS = 64 * 1024,
    /* A filter is made up for after so many misses, and one more for each so many subjects. */
    MISSES_MIN = 16,
    SUBJECTS_PER_MISS = 4096,
};

static AtomicCount total_bytes;

uint64_t index_filter_total_bytes(void) {
    return atomic_count_get(&total_bytes);
}

/* ---- memory ---- */

/* A filter leaves half of the free share to later files, unless it would then be too small. */
static uint64_t choose_bytes(uint64_t subjects, uint64_t share_left) {
    const uint64_t least = subjects * SUBJECT_BYTES_MIN, most = subjects * SUBJECT_BYTES_MAX;
    const uint64_t half = share_left / 2;
    const uint64_t bytes = half > most ? most : half > least ? half : least;
    const uint64_t unit = bytes > IO_MEMORY_HUGE_BYTES - sizeof(IndexFilterLine)
                              ? IO_MEMORY_HUGE_BYTES
                              : sizeof(IndexFilterLine);

    return (bytes + unit - 1) / unit * unit;
}

/* Its pages are touched at once, so that the process's size shows them. */
static void allocate(IndexFilter *filter, uint64_t bytes) {
    const size_t line = sizeof(IndexFilterLine);

    filter->memory = bytes >= IO_MEMORY_HUGE_BYTES ? io_memory_new(bytes) : mem_alloc(bytes + line);
    filter->lines = memset(filter->memory + -(uintptr_t)filter->memory % line, 0, bytes);
    filter->line_count = bytes / line;
}

/* A new file frees more of the heap than its filter takes, so it may go as far as a merge. Any
 * other filter stops where the caches begin to shrink. */
static bool take_memory(IndexFile *file, bool is_new, uint64_t replaced) {
    const MemoryUse use = memory_use();
    const uint64_t share = use.limit / MEMORY_SHARE + replaced;
    const uint64_t level = is_new ? use.limit / 8 * 7 : use.limit / 3 * 2;
    const uint64_t bytes =
        choose_bytes(file->head.subject_count, minus_or_zero(share, index_filter_total_bytes()));

    if (minus_or_zero(use.size, use.cache_bytes) + bytes > level)
        return false;
    if (atomic_count_add(&total_bytes, bytes) > share) {
        (void)atomic_count_sub(&total_bytes, bytes);
        return false;
    }
    memory_claim(bytes);
    allocate(&file->filter, bytes);
    memory_unclaim(bytes);
    return true;
}

void index_filter_done(IndexFilter *filter) {
    const uint64_t bytes = filter->line_count * sizeof *filter->lines;

    if (bytes >= IO_MEMORY_HUGE_BYTES)
        io_memory_free(filter->memory, bytes);
    else
        mem_free(filter->memory);
    (void)atomic_count_sub(&total_bytes, bytes);
    filter->memory = NULL;
    filter->lines = NULL;
    filter->line_count = 0;
}

/* ---- filling ---- */

static uint32_t block_count(const IndexFile *file) {
    return (uint32_t)(file->head.sections[INDEX_FILE_TEXT_INDEX].bytes / sizeof(uint64_t));
}

/* The offset of a block of texts in their section; behind the last one, the section's end. */
static uint64_t block_start(const IndexFile *file, uint32_t block) {
    const uint64_t *starts = file->lists[INDEX_FILE_TEXT_INDEX];
    return block < block_count(file) ? starts[block] : file->head.sections[INDEX_FILE_TEXTS].bytes;
}

/* Adds the next block of texts, which lies at `at`. */
static void add_block(IndexFile *file, const char *at, Buf *text) {
    IndexFilter *filter = &file->filter;
    const uint32_t left = file->head.subject_count - filter->filled++ * INDEX_FILE_TEXT_BLOCK;
    const uint32_t count = left < INDEX_FILE_TEXT_BLOCK ? left : INDEX_FILE_TEXT_BLOCK;
    uint64_t hashes[INDEX_FILE_TEXT_BLOCK];

    for (uint32_t i = 0; i < count; i++) {
        at = index_file_next_text(at, text, &(size_t){0});
        hashes[i] = index_file_hash(buf_slice(text));
        __builtin_prefetch(index_filter_line(filter, hashes[i]), 1);
    }
    for (uint32_t i = 0; i < count; i++) {
        IndexFilterLine *line = index_filter_line(filter, hashes[i]);
        for (unsigned word = 0; word < INDEX_FILTER_WORDS; word++)
            line->words[word] |= index_filter_bit(hashes[i], word);
    }
}

/* It reads past the block cache, which keeps what look-ups need. */
static Status add_some(IndexFile *file, Buf *bytes, Buf *text, uint64_t *budget) {
    IndexFilter *filter = &file->filter;
    const uint64_t start = block_start(file, filter->filled);
    uint32_t end = filter->filled + 1;

    while (end < block_count(file) && block_start(file, end + 1) - start <= READ_BYTES &&
           (uint64_t)(end - filter->filled) * INDEX_FILE_TEXT_BLOCK < *budget)
        end++;
    const IndexFileSection range = {file->head.sections[INDEX_FILE_TEXTS].at + start,
                                    block_start(file, end) - start};
    char *texts = buf_reserve(bytes, range.bytes + INDEX_FILE_SLACK);
    const Status status = index_blocks_read(file, range, texts);

    *budget = minus_or_zero(*budget, (uint64_t)(end - filter->filled) * INDEX_FILE_TEXT_BLOCK);
    while (status == OK && filter->filled < end)
        add_block(file, texts + (block_start(file, filter->filled) - start), text);
    return status;
}

/* True: the budget has run out first. A file whose texts are lost never gets a filter, and the
 * look-ups that need those texts report it. */
static bool fill(IndexFile *file, bool is_new, uint64_t replaced, uint64_t *budget) {
    IndexFilter *filter = &file->filter;
    Buf bytes = {0}, text = {0};

    if (!file->head.subject_count || atomic_count_swap(&filter->is_busy, 1))
        return false;
    Status status = filter->lines || take_memory(file, is_new, replaced) ? OK : ERR_MEMORY;
    while (status == OK && *budget && filter->filled < block_count(file))
        status = add_some(file, &bytes, &text, budget);
    buf_done(&bytes);
    buf_done(&text);
    if (status == ERR_CORRUPT) {
        index_filter_done(filter);
        return false;
    }
    const bool is_whole = filter->filled == block_count(file);
    atomic_count_publish(&filter->is_whole, is_whole);
    atomic_count_publish(&filter->is_busy, 0);
    return status == OK && !is_whole;
}

void index_filter_make(IndexFile *file, uint64_t replaced, const AtomicCount *is_hurried) {
    while (!(is_hurried && atomic_count_get(is_hurried)) &&
           fill(file, true, replaced, &(uint64_t){STEP_SUBJECTS}))
        continue;
}

/* ---- files that lack one ---- */

static bool is_wanted(const IndexFile *file) {
    return atomic_count_get(&file->filter.misses) >=
           MISSES_MIN + file->head.subject_count / SUBJECTS_PER_MISS;
}

void index_filter_note_miss(const IndexFile *file) {
    if (!index_filter_is_whole(&file->filter) && !is_wanted(file))
        (void)atomic_count_add((AtomicCount *)(uintptr_t)&file->filter.misses, 1);
}

void index_filter_catch_up(IndexFile *file, uint64_t *budget) {
    if (*budget && !index_filter_is_whole(&file->filter) && is_wanted(file))
        (void)fill(file, false, 0, budget);
}
