#include "store/index_file/index_file.h"

#include "store/index_file/index_file_private.h"

static inline uint64_t offset_of(const IndexFile *index_file, IndexFileSectionKind kind,
                                 uint64_t in_section) {
    return index_file->head.sections[kind].at + in_section;
}

static inline void prefetch(const IndexFile *index_file, uint64_t at) {
    if (at < index_file->head.body_end)
        block_cache_prefetch(&index_file->blocks, index_file_block_of(at),
                             at % INDEX_FILE_BLOCK_BYTES);
}

/* A block of texts or states, whose offsets stand in the other section. */
static inline const char *use_block(const IndexFile *index_file, IndexFileSectionKind kind,
                                    IndexFileSectionKind index_kind, uint32_t block) {
    const IndexFileSection *sections = index_file->head.sections;
    const uint64_t *offsets = index_file->lists[index_kind];
    const bool is_last = block + 1 == sections[index_kind].bytes / sizeof *offsets;
    const uint64_t end = is_last ? sections[kind].bytes : offsets[block + 1];

    return index_file_bytes(index_file, kind, offset_of(index_file, kind, offsets[block]),
                            end - offsets[block]);
}

/* The columns' own head gives their length: releases before 0.3 wrote the last page's first. */
const char *index_file_slots(const IndexFile *index_file, const IndexFilePage *page) {
    const uint64_t at = offset_of(index_file, INDEX_FILE_SLOTS, page->at);
    IndexFileSlotsHead head;

    memcpy(&head, index_file_bytes(index_file, INDEX_FILE_SLOTS, at, sizeof head), sizeof head);
    const unsigned width =
        head.place_width + head.time_width + head.size_width + head.subject_width + head.next_width;
    return index_file_bytes(index_file, INDEX_FILE_SLOTS, at, sizeof head + width * page->count);
}

static inline uint64_t bucket_offset(const IndexFile *index_file, uint64_t b) {
    return offset_of(index_file, INDEX_FILE_HASH, b * sizeof(IndexFileBucket));
}

static inline const IndexFileBucket *bucket_at(const IndexFile *index_file, uint64_t b) {
    return (const void *)index_file_bytes(index_file, INDEX_FILE_HASH, bucket_offset(index_file, b),
                                          sizeof(IndexFileBucket));
}

/* NULL unless one cached block has all these bytes. */
static inline const void *peek(const IndexFile *index_file, IndexFileSectionKind kind, uint64_t at,
                               size_t len) {
    return index_file_is_in_one_block(at, len) ? index_file_cached(index_file, kind, at) : NULL;
}

Slice index_file_section(const IndexFile *index_file, IndexFileSectionKind kind) {
    const IndexFileSection range = index_file->head.sections[kind];
    return slice_from(index_file_bytes(index_file, kind, range.at, range.bytes), range.bytes);
}

const IndexFilePage *index_file_pages(const IndexFile *index_file, size_t *out_count) {
    *out_count = index_file->head.sections[INDEX_FILE_PAGES].bytes / sizeof(IndexFilePage);
    return index_file->lists[INDEX_FILE_PAGES];
}

uint64_t index_file_message_count(const IndexFile *index_file) {
    return index_file->head.message_count;
}

uint32_t index_file_subject_count(const IndexFile *index_file) {
    return index_file->head.subject_count;
}

uint64_t index_file_text_bytes(const IndexFile *file) {
    return file->head.sections[INDEX_FILE_TEXTS].bytes;
}

const IndexFileSegment *index_file_segments(const IndexFile *index_file, size_t *out_count) {
    *out_count = index_file->head.sections[INDEX_FILE_SEGMENTS].bytes / sizeof(IndexFileSegment);
    return index_file->lists[INDEX_FILE_SEGMENTS];
}

size_t index_file_due_count(const IndexFile *index_file) {
    return index_file->head.sections[INDEX_FILE_DUES].bytes / sizeof(IndexFileDue);
}

IndexFileDue index_file_due(const IndexFile *index_file, size_t i) {
    IndexFileDue due;
    const uint64_t at = offset_of(index_file, INDEX_FILE_DUES, i * sizeof due);
    memcpy(&due, index_file_bytes(index_file, INDEX_FILE_DUES, at, sizeof due), sizeof due);
    return due;
}

/* ---- messages ---- */

bool index_file_page_places(const IndexFile *index_file, const IndexFilePage *page,
                            LogPosition *out_least, LogPosition *out_greatest) {
    const char *at = index_file_slots(index_file, page);
    uint64_t least = UINT64_MAX, greatest = 0;
    IndexFileSlotsHead head;
    memcpy(&head, at, sizeof head);
    for (size_t i = 0; i < page->count; i++) {
        uint64_t place = index_file_column_get(at + sizeof head, head.place_width, i);
        if (!place)
            continue;
        least = place < least ? place : least;
        greatest = place > greatest ? place : greatest;
    }
    if (!greatest)
        return false;
    *out_least = head.place + ((least - 1) << head.place_shift);
    *out_greatest = head.place + ((greatest - 1) << head.place_shift);
    return true;
}

/* Reads the columns of one message in turn. Most pages lie in two blocks, and joining these would
 * cost more than the look-up. */
typedef struct SlotColumns {
    const IndexFile *file;
    uint64_t at; /* of the next column */
    size_t count, rank;
    const char *bytes; /* what the file has in [from, to) */
    uint64_t from, to;
} SlotColumns;

static void seek_slots(SlotColumns *columns, uint64_t at, size_t len) {
    const size_t rest = INDEX_FILE_BLOCK_BYTES - at % INDEX_FILE_BLOCK_BYTES;
    columns->from = at;
    columns->to = at + (len < rest ? rest : len);
    columns->bytes = index_file_bytes(columns->file, INDEX_FILE_SLOTS, at, columns->to - at);
}

static inline uint64_t take_slot(SlotColumns *columns, unsigned width) {
    const uint64_t at = columns->at + width * columns->rank;
    if (width == 0)
        return 0;
    if (at + width > columns->to)
        seek_slots(columns, at, width);
    columns->at += width * columns->count;
    return index_file_column_get(columns->bytes + (at - columns->from), width, 0);
}

void index_file_message(const IndexFile *index_file, const IndexFilePage *page, unsigned i,
                        IndexFileMessage *out_message) {
    const uint64_t at = offset_of(index_file, INDEX_FILE_SLOTS, page->at);
    IndexFileSlotsHead head;
    SlotColumns columns = {.file = index_file,
                           .at = at + sizeof head,
                           .count = page->count,
                           .rank = index_file_rank(page->has, i)};

    seek_slots(&columns, at, sizeof head);
    memcpy(&head, columns.bytes, sizeof head);
    const uint64_t place = take_slot(&columns, head.place_width);
    out_message->place = place ? head.place + ((place - 1) << head.place_shift) : 0;
    out_message->time_ns = (int64_t)((uint64_t)head.time_ns + take_slot(&columns, head.time_width));
    out_message->size = head.size + (uint32_t)take_slot(&columns, head.size_width);
    out_message->subject = head.subject + (uint32_t)take_slot(&columns, head.subject_width);
    if (out_message->subject >= index_file->head.subject_count)
        out_message->subject = INDEX_FILE_NO_SUBJECT;
    const uint32_t next = (uint32_t)take_slot(&columns, head.next_width);
    out_message->next = next >> 1;
    out_message->is_marked = next & 1;
}

void index_file_prefetch_message(const IndexFile *index_file, const IndexFilePage *page, unsigned i,
                                 unsigned step) {
    uint64_t at = offset_of(index_file, INDEX_FILE_SLOTS, page->at);
    IndexFileSlotsHead head;
    const void *cached = step ? peek(index_file, INDEX_FILE_SLOTS, at, sizeof head) : NULL;

    if (!cached) {
        prefetch(index_file, at);
        prefetch(index_file, at + sizeof head - 1);
        return;
    }
    memcpy(&head, cached, sizeof head);
    at += sizeof head;
    const uint8_t widths[] = {head.place_width, head.time_width, head.size_width,
                              head.subject_width, head.next_width};
    size_t rank = index_file_rank(page->has, i);
    for (size_t column = 0; column < sizeof widths; column++) {
        if (widths[column])
            prefetch(index_file, at + widths[column] * rank);
        at += widths[column] * page->count;
    }
}

/* ---- subjects ---- */

static const char *state_block(const IndexFile *index_file, uint32_t block) {
    return use_block(index_file, INDEX_FILE_STATES, INDEX_FILE_STATE_INDEX, block);
}

static const char *text_block(const IndexFile *index_file, uint32_t block) {
    return use_block(index_file, INDEX_FILE_TEXTS, INDEX_FILE_TEXT_INDEX, block);
}

/* Reads a varint without bounds: the checksum has covered it. */
static uint64_t take_number(const char **at) {
    uint64_t value = 0;
    unsigned shift = 0;
    uint8_t byte;
    do {
        byte = (uint8_t)*(*at)++;
        value |= (uint64_t)(byte & 0x7f) << shift;
        shift += 7;
    } while (byte & 0x80);
    return value;
}

const char *index_file_next_text(const char *at, Buf *text, size_t *out_shared) {
    uint64_t shared = take_number(&at), len = take_number(&at);
    text->len = *out_shared = shared;
    buf_append_bytes(text, at, len);
    return at + len;
}

void index_file_subject_text(const IndexFile *index_file, uint32_t ordinal, Buf *out) {
    buf_clear(out);
    const char *at = text_block(index_file, ordinal / INDEX_FILE_TEXT_BLOCK);
    size_t shared;
    for (uint32_t i = 0; i <= ordinal % INDEX_FILE_TEXT_BLOCK; i++)
        at = index_file_next_text(at, out, &shared);
}

/* Whether the text of ordinal is subject: walks the block without copying it. */
static bool is_text(const IndexFile *index_file, uint32_t ordinal, Slice subject) {
    const char *at = text_block(index_file, ordinal / INDEX_FILE_TEXT_BLOCK);
    size_t equal = 0, have = 0; /* first bytes of the current text that are subject's; its length */
    for (uint32_t i = 0; i <= ordinal % INDEX_FILE_TEXT_BLOCK; i++) {
        uint64_t shared = take_number(&at), len = take_number(&at);
        have = shared + len;
        if (shared <= equal) {
            equal = shared;
            while (equal < have && equal < subject.len && at[equal - shared] == subject.ptr[equal])
                equal++;
        }
        at += len;
    }
    return have == subject.len && equal == have;
}

static bool find_in_buckets(const IndexFile *index_file, Slice subject, uint64_t hash,
                            uint32_t *out_ordinal) {
    uint64_t count = index_file->head.bucket_count;
    uint8_t tag = index_file_tag_of(hash);
    uint64_t b = index_file_bucket_of(hash, count);
    for (uint64_t n = 0; n < count; n++, b = b + 1 == count ? 0 : b + 1) {
        const IndexFileBucket *bucket = bucket_at(index_file, b);
        for (unsigned i = 0; i < INDEX_FILE_BUCKET_IDS; i++)
            if (bucket->tags[i] == tag && is_text(index_file, bucket->ids[i], subject)) {
                *out_ordinal = bucket->ids[i];
                return true;
            }
        if (!bucket->passed)
            return false;
    }
    return false;
}

bool index_file_find(const IndexFile *index_file, Slice subject, uint64_t hash,
                     uint32_t *out_ordinal) {
    if (index_filter_excludes(&index_file->filter, hash))
        return false;
    if (find_in_buckets(index_file, subject, hash, out_ordinal))
        return true;
    index_filter_note_miss(index_file);
    return false;
}

static void prefetch_subject(const IndexFile *index_file, uint32_t ordinal) {
    const uint64_t *texts = index_file->lists[INDEX_FILE_TEXT_INDEX];
    const uint64_t *states = index_file->lists[INDEX_FILE_STATE_INDEX];
    const uint64_t text =
        offset_of(index_file, INDEX_FILE_TEXTS, texts[ordinal / INDEX_FILE_TEXT_BLOCK]);
    const uint64_t state =
        offset_of(index_file, INDEX_FILE_STATES, states[ordinal / INDEX_FILE_STATE_BLOCK]);

    prefetch(index_file, text);
    prefetch(index_file, text + 64);
    prefetch(index_file, state);
    prefetch(index_file, state + 64);
}

uint32_t index_file_prefetch(const IndexFile *index_file, uint64_t hash, unsigned step) {
    if (step == 0)
        index_filter_prefetch(&index_file->filter, hash);
    else if (index_filter_excludes(&index_file->filter, hash))
        return INDEX_FILE_NO_SUBJECT;
    const uint64_t at =
        bucket_offset(index_file, index_file_bucket_of(hash, index_file->head.bucket_count));
    const IndexFileBucket *bucket =
        step ? peek(index_file, INDEX_FILE_HASH, at, sizeof *bucket) : NULL;

    if (!bucket) {
        prefetch(index_file, at);
        prefetch(index_file, at + sizeof *bucket - 1); /* it need not begin a cache line */
        return INDEX_FILE_NO_SUBJECT;
    }
    uint8_t tag = index_file_tag_of(hash);
    for (unsigned i = 0; i < INDEX_FILE_BUCKET_IDS; i++)
        if (bucket->tags[i] == tag) {
            prefetch_subject(index_file, bucket->ids[i]);
            return bucket->ids[i];
        }
    return INDEX_FILE_NO_SUBJECT;
}

/* Reads the columns of one entry in turn. */
typedef struct StateColumns {
    IndexFileStatesHead head;
    const char *at;
    size_t count, i;
} StateColumns;

static inline StateColumns state_columns(const IndexFile *index_file, uint32_t ordinal) {
    const uint32_t block = ordinal / INDEX_FILE_STATE_BLOCK;
    const uint32_t left = index_file->head.subject_count - block * INDEX_FILE_STATE_BLOCK;
    const char *at = state_block(index_file, block);
    StateColumns columns = {.at = at + sizeof columns.head,
                            .count = left < INDEX_FILE_STATE_BLOCK ? left : INDEX_FILE_STATE_BLOCK,
                            .i = ordinal % INDEX_FILE_STATE_BLOCK};
    memcpy(&columns.head, at, sizeof columns.head);
    return columns;
}

static inline uint64_t take_column(StateColumns *columns, unsigned width) {
    const uint64_t value = index_file_column_get(columns->at, width, columns->i);
    columns->at += width * columns->count;
    return value;
}

static inline void take_subject(StateColumns *columns, IndexFileSubject *out_subject) {
    const IndexFileStatesHead *head = &columns->head;
    out_subject->first = head->first + take_column(columns, head->first_width);
    out_subject->last = out_subject->first + take_column(columns, head->span_width);
    out_subject->count = !head->has_empty + take_column(columns, head->count_width);
}

void index_file_subject(const IndexFile *index_file, uint32_t ordinal,
                        IndexFileSubject *out_subject) {
    StateColumns columns = state_columns(index_file, ordinal);
    take_subject(&columns, out_subject);
}

void index_file_follows(const IndexFile *index_file, uint32_t ordinal,
                        IndexFileFollows *out_follows) {
    StateColumns columns = state_columns(index_file, ordinal);
    IndexFileSubject subject;
    take_subject(&columns, &subject);
    const uint64_t link = take_column(&columns, columns.head.link_width);
    out_follows->link = link ? subject.last + 1 - link : 0;
    out_follows->replaces = (uint32_t)take_column(&columns, columns.head.replaces_width) - 1;
}

uint32_t index_file_next_follower(const IndexFile *index_file, uint32_t ordinal) {
    while (ordinal < index_file->head.subject_count) {
        const IndexFileStatesHead head = state_columns(index_file, ordinal).head;
        if (head.replaces_width || head.has_empty)
            break;
        ordinal += INDEX_FILE_STATE_BLOCK - ordinal % INDEX_FILE_STATE_BLOCK;
    }
    return ordinal;
}

/* ---- scan ---- */

static Slice first_of_block(const IndexFile *index_file, uint32_t block) {
    const char *at = text_block(index_file, block);
    (void)take_number(&at);
    uint64_t len = take_number(&at);
    return slice_from(at, len);
}

/* The first ordinal of the last block that begins below text (is_after: or with it); else 0. */
static uint32_t block_before(const IndexFile *index_file, Slice text, bool is_after,
                             int (*order)(Slice a, Slice b)) {
    uint32_t low = 0;
    uint32_t high =
        (index_file->head.subject_count + INDEX_FILE_TEXT_BLOCK - 1) / INDEX_FILE_TEXT_BLOCK;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (order(first_of_block(index_file, middle), text) < is_after)
            low = middle + 1;
        else
            high = middle;
    }
    return low ? (low - 1) * INDEX_FILE_TEXT_BLOCK : 0;
}

uint32_t index_file_lower(const IndexFile *index_file, Slice text, bool is_after,
                          int (*order)(Slice a, Slice b)) {
    IndexFileScan scan = {.file = index_file,
                          .ordinal = block_before(index_file, text, is_after, order)};
    uint32_t ordinal;
    Slice found;
    IndexCleanup cleanup;
    index_cleanup_push(&cleanup, &scan.text);
    do
        ordinal = scan.ordinal;
    while (index_file_scan_next(&scan, &ordinal, &found) && order(found, text) < is_after);
    index_cleanup_pop(&cleanup);
    index_file_scan_done(&scan);
    return ordinal;
}

void index_file_common_prefix(const IndexFile *index_file, Buf *out) {
    buf_clear(out);
    if (index_file->head.subject_count == 0)
        return;
    index_file_subject_text(index_file, index_file->head.subject_count - 1, out);
    Slice first = first_of_block(index_file, 0);
    size_t same = 0;
    while (same < first.len && same < out->len && first.ptr[same] == out->ptr[same])
        same++;
    out->len = same;
}

void index_file_scan_begin(IndexFileScan *scan, const IndexFile *index_file, Slice prefix) {
    *scan = (IndexFileScan){.file = index_file,
                            .prefix = prefix,
                            .ordinal = block_before(index_file, prefix, false, slice_compare)};
}

void index_file_scan_skip(IndexFileScan *scan, uint32_t ordinal) {
    uint32_t begin = ordinal - ordinal % INDEX_FILE_TEXT_BLOCK;
    if (begin > scan->ordinal)
        scan->ordinal = begin;
}

static void scan_text(IndexFileScan *scan) {
    const char *begin = text_block(scan->file, scan->ordinal / INDEX_FILE_TEXT_BLOCK);
    const size_t done = scan->ordinal % INDEX_FILE_TEXT_BLOCK ? scan->at : 0;

    scan->at = (size_t)(index_file_next_text(begin + done, &scan->text, &scan->shared) - begin);
}

bool index_file_scan_next(IndexFileScan *scan, uint32_t *out_ordinal, Slice *out_text) {
    while (scan->ordinal < scan->file->head.subject_count) {
        scan_text(scan);
        uint32_t ordinal = scan->ordinal++;
        Slice text = buf_slice(&scan->text);
        if (slice_starts_with(text, scan->prefix)) {
            *out_ordinal = ordinal;
            *out_text = text;
            return true;
        }
        if (slice_compare(text, scan->prefix) > 0)
            return false;
    }
    return false;
}

void index_file_scan_done(IndexFileScan *scan) {
    buf_done(&scan->text);
}
