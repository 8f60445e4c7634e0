#include "store/index_file/index_file.h"

#include "store/index_file/index_file_private.h"

static const void *section(const IndexFile *index_file, IndexFileSectionKind kind) {
    return index_file->sections[kind];
}

/* Checks and decrypts that range of the section. The result is good until this thread reads the
 * same kind of section again. */
static const char *prepare(const IndexFile *index_file, IndexFileSectionKind kind, uint64_t offset,
                           uint64_t end) {
    const IndexFileSection range = {index_file->head.sections[kind].at + offset, end - offset};

    index_file_check_range(index_file, range.at, range.bytes);
    return index_file->cipher
               ? index_cipher_read(index_file->cipher, index_file->bytes, kind, range)
               : index_file->bytes + range.at;
}

/* A block of the section, whose offsets stand in the other one. */
static inline const char *use_block(const IndexFile *index_file, IndexFileSectionKind kind,
                                    IndexFileSectionKind index_kind, uint32_t block) {
    const IndexFileSection *sections = index_file->head.sections;
    const uint64_t *offsets = section(index_file, index_kind);

    if (!index_file_has_duties(index_file))
        return index_file->sections[kind] + offsets[block];
    const bool is_last = block + 1 == sections[index_kind].bytes / sizeof *offsets;
    return prepare(index_file, kind, offsets[block],
                   is_last ? sections[kind].bytes : offsets[block + 1]);
}

/* The columns' own head gives their length: releases before 0.3 wrote the last page's first. */
static inline const char *slots_of(const IndexFile *index_file, const IndexFilePage *page) {
    IndexFileSlotsHead head;

    if (!index_file_has_duties(index_file))
        return index_file->sections[INDEX_FILE_SLOTS] + page->at;
    const uint64_t columns_at = page->at + sizeof head;
    memcpy(&head, prepare(index_file, INDEX_FILE_SLOTS, page->at, columns_at), sizeof head);
    const unsigned width =
        head.place_width + head.time_width + head.size_width + head.subject_width + head.next_width;
    return prepare(index_file, INDEX_FILE_SLOTS, page->at, columns_at + width * page->count);
}

const char *index_file_slots(const IndexFile *index_file, const IndexFilePage *page) {
    return slots_of(index_file, page);
}

static inline const IndexFileBucket *bucket_at(const IndexFile *index_file, uint64_t b) {
    const IndexFileBucket *buckets = section(index_file, INDEX_FILE_HASH);

    if (!index_file_has_duties(index_file))
        return &buckets[b];
    return (const void *)prepare(index_file, INDEX_FILE_HASH, b * sizeof *buckets,
                                 (b + 1) * sizeof *buckets);
}

Slice index_file_section(const IndexFile *index_file, IndexFileSectionKind kind) {
    const uint64_t len = index_file->head.sections[kind].bytes;

    if (index_file_is_list(kind) || kind == INDEX_FILE_PLACES)
        return slice_from(section(index_file, kind), len);
    return slice_from(prepare(index_file, kind, 0, len), len);
}

const IndexFilePage *index_file_pages(const IndexFile *index_file, size_t *out_count) {
    *out_count = index_file->head.sections[INDEX_FILE_PAGES].bytes / sizeof(IndexFilePage);
    return section(index_file, INDEX_FILE_PAGES);
}

uint64_t index_file_message_count(const IndexFile *index_file) {
    return index_file->head.message_count;
}

uint32_t index_file_subject_count(const IndexFile *index_file) {
    return index_file->head.subject_count;
}

const IndexFileSegment *index_file_segments(const IndexFile *index_file, size_t *out_count) {
    *out_count = index_file->head.sections[INDEX_FILE_SEGMENTS].bytes / sizeof(IndexFileSegment);
    return section(index_file, INDEX_FILE_SEGMENTS);
}

const IndexFileDue *index_file_dues(const IndexFile *index_file, size_t *out_count) {
    *out_count = index_file->head.sections[INDEX_FILE_DUES].bytes / sizeof(IndexFileDue);
    return section(index_file, INDEX_FILE_DUES);
}

/* ---- messages ---- */

bool index_file_page_places(const IndexFile *index_file, const IndexFilePage *page,
                            LogPosition *out_least, LogPosition *out_greatest) {
    const char *at = slots_of(index_file, page);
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

void index_file_message(const IndexFile *index_file, const IndexFilePage *page, unsigned i,
                        IndexFileMessage *out_message) {
    const char *at = slots_of(index_file, page);
    size_t rank = index_file_rank(page->has, i), count = page->count;
    IndexFileSlotsHead head;
    memcpy(&head, at, sizeof head);
    at += sizeof head;
    uint64_t place = index_file_column_get(at, head.place_width, rank);
    out_message->place = place ? head.place + ((place - 1) << head.place_shift) : 0;
    at += head.place_width * count;
    out_message->time_ns =
        (int64_t)((uint64_t)head.time_ns + index_file_column_get(at, head.time_width, rank));
    at += head.time_width * count;
    out_message->size = head.size + (uint32_t)index_file_column_get(at, head.size_width, rank);
    at += head.size_width * count;
    out_message->subject =
        head.subject + (uint32_t)index_file_column_get(at, head.subject_width, rank);
    if (out_message->subject >= index_file->head.subject_count)
        out_message->subject = INDEX_FILE_NO_SUBJECT;
    at += head.subject_width * count;
    uint32_t next = (uint32_t)index_file_column_get(at, head.next_width, rank);
    out_message->next = next >> 1;
    out_message->is_marked = next & 1;
}

void index_file_prefetch_message(const IndexFile *index_file, const IndexFilePage *page, unsigned i,
                                 unsigned step) {
    if (index_file->cipher)
        return;
    const char *at = slots_of(index_file, page);
    if (step == 0) {
        __builtin_prefetch(at);
        return;
    }
    IndexFileSlotsHead head;
    memcpy(&head, at, sizeof head);
    at += sizeof head;
    const uint8_t widths[] = {head.place_width, head.time_width, head.size_width,
                              head.subject_width, head.next_width};
    size_t rank = index_file_rank(page->has, i);
    for (size_t column = 0; column < sizeof widths; column++) {
        __builtin_prefetch(at + widths[column] * rank);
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
        byte = (uint8_t) * (*at)++;
        value |= (uint64_t)(byte & 0x7f) << shift;
        shift += 7;
    } while (byte & 0x80);
    return value;
}

/* Decodes the prefix-compressed subject at `at` over its predecessor in text. */
static const char *next_text(const char *at, Buf *text, size_t *out_shared) {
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
        at = next_text(at, out, &shared);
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

bool index_file_find(const IndexFile *index_file, Slice subject, uint64_t hash,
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

void index_file_prefetch(const IndexFile *index_file, uint64_t hash, unsigned step) {
    const IndexFileBucket *buckets = section(index_file, INDEX_FILE_HASH);
    const uint64_t b = index_file_bucket_of(hash, index_file->head.bucket_count);
    if (step == 0 || index_file->cipher) {
        __builtin_prefetch(&buckets[b]);
        return;
    }
    const IndexFileBucket *bucket = bucket_at(index_file, b);
    uint8_t tag = index_file_tag_of(hash);
    for (unsigned i = 0; i < INDEX_FILE_BUCKET_IDS; i++)
        if (bucket->tags[i] == tag) {
            const char *text = text_block(index_file, bucket->ids[i] / INDEX_FILE_TEXT_BLOCK);
            const char *state = state_block(index_file, bucket->ids[i] / INDEX_FILE_STATE_BLOCK);
            __builtin_prefetch(text);
            __builtin_prefetch(text + 64);
            __builtin_prefetch(state);
            __builtin_prefetch(state + 64);
            return;
        }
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
    do
        ordinal = scan.ordinal;
    while (index_file_scan_next(&scan, &ordinal, &found) && order(found, text) < is_after);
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

/* scan->at points into the mapping, since a decrypted block does not last until the next call. */
static void scan_text(IndexFileScan *scan) {
    const uint32_t block = scan->ordinal / INDEX_FILE_TEXT_BLOCK;
    const uint64_t *offsets = section(scan->file, INDEX_FILE_TEXT_INDEX);
    const char *mapped = scan->file->sections[INDEX_FILE_TEXTS] + offsets[block];
    const char *begin = text_block(scan->file, block);
    const ptrdiff_t done = scan->ordinal % INDEX_FILE_TEXT_BLOCK ? scan->at - mapped : 0;

    scan->at = mapped + (next_text(begin + done, &scan->text, &scan->shared) - begin);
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
