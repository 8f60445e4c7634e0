#include "stream/message/page_filter.h"

#include <string.h>

#include "base/mem.h"
#include "proto/subject.h"
#include "store/index_file/index_columns.h"

enum {
    BLOCK_SUBJECTS = 32, /* are compared together, as a file can only decode them in sequence */
    RANGE_FILTERS_MAX = 16,
    CACHE_BITS = 9,
    PAGE_WORK = 4,
    COLUMN_WORK = 32,
    COMPARE_WORK = 4,
};

typedef struct Block {
    uint32_t matches; /* a bit for each subject */
    bool is_known;
} Block;

struct PageFilter {
    const Stream *stream;
    Filters filters;

    IndexFile *file;    /* a reference to the one that was used last, or NULL */
    uint32_t low, span; /* no subject outside these ordinals matches */
    Block *blocks;      /* from low on */
    IndexFileScan scan;

    SubjectCursor version;           /* once it is stale, ids may mean other subjects */
    uint64_t cache[1 << CACHE_BITS]; /* for the heap: id << 1 | matches */
};

PageFilter *page_filter_new(const Stream *stream, const Filters *filters) {
    PageFilter *filter = mem_zalloc(sizeof *filter);
    filter->stream = stream;
    filter->filters = *filters;
    return filter;
}

static void leave_file(PageFilter *filter) {
    if (!filter->file)
        return;
    index_file_scan_done(&filter->scan);
    index_file_unref(filter->file);
    mem_free(filter->blocks);
}

void page_filter_free(PageFilter *filter) {
    if (!filter)
        return;
    leave_file(filter);
    mem_free(filter);
}

/* ---- index files ---- */

static int compare_with_prefix(Slice subject, Slice prefix) {
    return slice_starts_with(subject, prefix) ? 0 : slice_compare(subject, prefix);
}

/* A file's subjects are sorted, so those with a pattern's literal prefix are adjacent. */
static void enter_file(PageFilter *filter, IndexFile *file) {
    const Filters any = {&LIT(">"), 1};
    const Filters *filters = filter->filters.count <= RANGE_FILTERS_MAX ? &filter->filters : &any;
    uint32_t low = UINT32_MAX, high = 0;

    for (size_t i = 0; i < filters->count; i++) {
        const Slice pattern = filters->patterns[i];
        const Slice prefix =
            subject_has_wildcard(pattern) ? subject_literal_begin(pattern) : pattern;
        const uint32_t from = index_file_lower(file, prefix, false, compare_with_prefix);
        const uint32_t to = index_file_lower(file, prefix, true, compare_with_prefix);
        low = from < to && from < low ? from : low;
        high = from < to && to > high ? to : high;
    }
    leave_file(filter);
    filter->file = index_file_ref(file);
    filter->low = high ? low - low % BLOCK_SUBJECTS : 0;
    filter->span = high - filter->low;
    filter->blocks = mem_zalloc((filter->span / BLOCK_SUBJECTS + 1) * sizeof *filter->blocks);
    filter->scan = (IndexFileScan){.file = file};
}

static void compare_block(PageFilter *filter, Block *block) {
    const uint32_t first = filter->low + (uint32_t)(block - filter->blocks) * BLOCK_SUBJECTS;
    uint32_t ordinal;
    Slice text;

    filter->scan.ordinal = 0;
    index_file_scan_skip(&filter->scan, first);
    while (filter->scan.ordinal < first + BLOCK_SUBJECTS &&
           index_file_scan_next(&filter->scan, &ordinal, &text))
        if (ordinal >= first && filters_match(&filter->filters, text))
            block->matches |= 1u << (ordinal - first);
    block->is_known = true;
}

static void apply_in_file(PageFilter *filter, const IndexFilePage *page, MsgBits *bits,
                          PageWork *budget) {
    const uint32_t low = filter->low, span = filter->span;
    uint32_t ordinals[MSG_PAGE_SLOTS];
    const uint32_t *ordinal = ordinals;

    if (span == 0) {
        memset(bits->words, 0, sizeof bits->words);
        return;
    }
    *budget -= COLUMN_WORK;
    index_file_page_subjects(filter->file, page, ordinals);
    for (unsigned word = 0; word < MSG_PAGE_WORDS; word++) {
        uint64_t matches = 0;
        for (uint64_t rest = page->has[word]; rest; rest &= rest - 1) {
            const uint32_t at = *ordinal++ - low;
            if (at >= span)
                continue;
            Block *block = &filter->blocks[at / BLOCK_SUBJECTS];
            if (!block->is_known) {
                compare_block(filter, block);
                *budget -= BLOCK_SUBJECTS * COMPARE_WORK;
            }
            matches |= (uint64_t)(block->matches >> (at % BLOCK_SUBJECTS) & 1)
                       << __builtin_ctzll(rest);
        }
        bits->words[word] &= matches;
    }
}

/* ---- the heap ---- */

static bool id_matches(PageFilter *filter, SubjectId id, PageWork *budget) {
    uint64_t *known = &filter->cache[id * 2654435761u >> (32 - CACHE_BITS)];
    if (*known >> 1 != id) {
        const Slice text = subject_index_text(&filter->stream->subjects, id);
        *known = (uint64_t)id << 1 | filters_match(&filter->filters, text);
        *budget -= COMPARE_WORK;
    }
    return *known & 1;
}

static void apply_on_heap(PageFilter *filter, MsgBits *bits, PageWork *budget) {
    MsgSlot slots[MSG_PAGE_SLOTS];
    const MsgSlot *slot = slots;

    *budget -= msg_bits_count(bits);
    msg_index_get_many(filter->stream->index, bits, slots);
    for (unsigned word = 0; word < MSG_PAGE_WORDS; word++)
        for (uint64_t rest = bits->words[word]; rest; rest &= rest - 1, slot++)
            if (!slot->subject || !id_matches(filter, slot->subject, budget))
                msg_bits_clear(bits, msg_bits_seq(bits, word, rest));
}

void page_filter_apply(PageFilter *filter, MsgBits *bits, PageWork *budget) {
    const SubjectIndex *subjects = &filter->stream->subjects;
    const IndexFilePage *page;
    IndexFile *file = msg_index_file_of(filter->stream->index, bits, &page);

    if (subject_cursor_is_stale(&filter->version, subjects)) {
        filter->version = subject_cursor_at(subjects, 0);
        memset(filter->cache, 0, sizeof filter->cache);
    }
    if (file && file != filter->file)
        enter_file(filter, file);
    *budget -= PAGE_WORK;
    if (file)
        apply_in_file(filter, page, bits, budget);
    else
        apply_on_heap(filter, bits, budget);
}
