#include "store/index_file/index_file.h"

#include "base/hash.h"
#include "base/mem.h"
#include "io/atomic_count.h"
#include "io/disk.h"
#include "io/page_guard.h"
#include "store/index_file/index_file_format.h"

/* A check of the mapping lets go of what it has read after so many bytes. */
enum { FORGET_BYTES = 64 * INDEX_FILE_SUM_BYTES };

struct IndexFile {
    AtomicCount refs;
    const char *bytes; /* mapped, or in memory up to the end of the body */
    bool is_in_memory;
    PageGuard *guard; /* of what is mapped */
    IndexFileHead head;
};

static const void *section(const IndexFile *index_file, IndexFileSectionKind kind) {
    return index_file->bytes + index_file->head.sections[kind].at;
}

Slice index_file_section(const IndexFile *index_file, IndexFileSectionKind kind) {
    if (index_file->is_in_memory && kind == INDEX_FILE_PLACES)
        return (Slice){0}; /* what was decrypted ends with the body */
    return slice_from(section(index_file, kind), index_file->head.sections[kind].bytes);
}

/* ---- opening ---- */

uint64_t index_file_sums_bytes(const IndexFileHead *head) {
    return (head->body_end - INDEX_FILE_HEAD_BYTES + INDEX_FILE_SUM_BYTES - 1) /
           INDEX_FILE_SUM_BYTES * 8;
}

static uint64_t end_of(const IndexFileHead *head, unsigned kind) {
    return kind == INDEX_FILE_PLACES ? head->file_bytes : head->body_end;
}

/* Everything that look-ups rely on is checked here, once: sections lie within the file and are as
 * long as the counts say. */
static bool is_head_sound(const IndexFileHead *head, uint64_t file_bytes) {
    uint64_t subjects = head->subject_count;
    const IndexFileSection *at = head->sections;
    if (head->file_bytes != file_bytes || head->body_end < INDEX_FILE_HEAD_BYTES ||
        head->body_end > file_bytes || file_bytes - head->body_end < index_file_sums_bytes(head))
        return false;
    for (unsigned i = 0; i < INDEX_FILE_SECTIONS; i++)
        if (at[i].at < INDEX_FILE_HEAD_BYTES || at[i].at % 8 || at[i].bytes > end_of(head, i) ||
            at[i].at > end_of(head, i) - at[i].bytes)
            return false;
    return at[INDEX_FILE_TEXT_INDEX].bytes / 8 ==
               (subjects + INDEX_FILE_TEXT_BLOCK - 1) / INDEX_FILE_TEXT_BLOCK &&
           at[INDEX_FILE_STATE_INDEX].bytes / 8 ==
               (subjects + INDEX_FILE_STATE_BLOCK - 1) / INDEX_FILE_STATE_BLOCK &&
           at[INDEX_FILE_HASH].bytes / sizeof(IndexFileBucket) == head->bucket_count &&
           head->bucket_count > 0;
}

Status index_file_head_check(const IndexFileHead *head, uint64_t file_bytes) {
    size_t summed = sizeof *head - sizeof head->head_checksum;
    if (memcmp(head->magic, "HWRUNIDX", 8) != 0 ||
        hash_checksum(head, summed) != head->head_checksum)
        return ERR_CORRUPT;
    if (head->version > INDEX_FILE_VERSION_ENCRYPTED)
        return ERR_VERSION;
    return is_head_sound(head, file_bytes) ? OK : ERR_CORRUPT;
}

Status index_file_head_read(DiskFile *file, IndexFileHead *out_head, uint64_t *out_bytes) {
    Status status = disk_size(file, out_bytes);
    if (status == OK && *out_bytes < INDEX_FILE_HEAD_BYTES)
        return ERR_CORRUPT;
    if (status == OK)
        status = disk_read(file, out_head, sizeof *out_head, 0);
    if (status)
        return status == ERR_RANGE ? ERR_CORRUPT : status;
    return index_file_head_check(out_head, *out_bytes);
}

/* Adds the parts without checksums to the guard: the head's page, and what lies behind the body. It
 * leaves out what it cannot read. */
static void guard_rest(DiskFile *file, const IndexFileHead *head, char *piece, PageGuard *guard) {
    if (disk_read(file, piece, INDEX_FILE_HEAD_BYTES, 0) == OK)
        page_guard_add(guard, piece, INDEX_FILE_HEAD_BYTES, 0);
    for (uint64_t at = head->body_end; at < head->file_bytes;) {
        uint64_t left = head->file_bytes - at,
                 len = left < INDEX_FILE_SUM_BYTES ? left : INDEX_FILE_SUM_BYTES;
        if (disk_read(file, piece, len, at) == OK)
            page_guard_add(guard, piece, len, at);
        at += len;
    }
}

/* Skips the places, which have their own checksums and serve only when this check fails. Uses read,
 * not the mapping, so that the pages do not count as this process's memory. */
static Status check_body(DiskFile *file, const IndexFileHead *head, PageGuard *guard) {
    uint64_t len_of_sums = index_file_sums_bytes(head);
    uint64_t *sums = mem_try_alloc(len_of_sums + 1);
    char *piece = mem_try_alloc(INDEX_FILE_SUM_BYTES);
    Status status = sums && piece ? OK : ERR_MEMORY;
    if (status == OK && len_of_sums)
        status = disk_read(file, sums, len_of_sums, head->body_end);
    if (status == OK && hash_checksum(sums, len_of_sums) != head->sums_checksum)
        status = ERR_CORRUPT;
    uint64_t at = INDEX_FILE_HEAD_BYTES;
    for (size_t i = 0; at < head->body_end && status == OK; i++, at += INDEX_FILE_SUM_BYTES) {
        uint64_t len =
            head->body_end - at < INDEX_FILE_SUM_BYTES ? head->body_end - at : INDEX_FILE_SUM_BYTES;
        status = disk_read(file, piece, len, at);
        if (status == OK && hash_checksum(piece, len) != sums[i])
            status = ERR_CORRUPT;
        page_guard_add(guard, piece, len, at);
    }
    if (status == OK)
        guard_rest(file, head, piece, guard);
    mem_free(sums);
    mem_free(piece);
    /* A sector that cannot be read is damage like any other. */
    return status == ERR_IO || status == ERR_RANGE ? ERR_CORRUPT : status;
}

/* A mapping cannot be decrypted: the body goes to memory of the process. */
static Status read_encrypted(DiskFile *file, const IndexFileHead *head, const Cipher *cipher,
                             const void **out_bytes) {
    char at[CIPHER_HEAD_BYTES];
    CipherHead cipher_head;
    CipherStream *stream;
    Status status = disk_read(file, at, sizeof at, INDEX_FILE_CIPHER_AT);
    if (status == OK && !cipher_head_parse(at, 0, &cipher_head))
        status = ERR_CORRUPT;
    if (status == OK)
        status = cipher_stream_open(cipher, CIPHER_INDEX_FILE, &cipher_head, &stream);
    if (status != OK)
        return status;
    char *bytes = mem_try_alloc(head->body_end);
    status = bytes ? OK : ERR_MEMORY;
    for (uint64_t done = INDEX_FILE_HEAD_BYTES; done < head->body_end && status == OK;) {
        uint64_t left = head->body_end - done;
        size_t len = left < INDEX_FILE_SUM_BYTES ? (size_t)left : INDEX_FILE_SUM_BYTES;
        status = disk_read(file, bytes + done, len, done);
        if (status == OK)
            cipher_stream_apply(stream, done, bytes + done, bytes + done, len);
        done += len;
    }
    cipher_stream_free(stream);
    if (status != OK)
        mem_free(bytes);
    else
        *out_bytes = bytes;
    return status;
}

Status index_file_open(const char *path, const Cipher *cipher, IndexFile **out_index_file) {
    DiskFile *file;
    IndexFileHead head;
    uint64_t bytes;
    const void *mapped = NULL;

    Status status = disk_open(path, DISK_READ, &file);
    if (status)
        return status;
    status = index_file_head_read(file, &head, &bytes);
    PageGuard *guard = status == OK ? page_guard_new(path, bytes) : NULL;
    if (status == OK)
        status = check_body(file, &head, guard);
    bool is_encrypted = status == OK && head.version == INDEX_FILE_VERSION_ENCRYPTED;
    if (status == OK)
        status = is_encrypted ? read_encrypted(file, &head, cipher, &mapped)
                              : disk_map(file, bytes, &mapped);
    disk_close(file);
    if (status || is_encrypted) {
        page_guard_free(guard);
        guard = NULL;
    }
    if (status)
        return status;
    if (guard)
        page_guard_watch(guard, mapped);
    IndexFile *index_file = mem_alloc(sizeof *index_file);
    *index_file =
        (IndexFile){.bytes = mapped, .is_in_memory = is_encrypted, .guard = guard, .head = head};
    *out_index_file = index_file_ref(index_file);
    return OK;
}

IndexFile *index_file_ref(IndexFile *index_file) {
    (void)atomic_count_add(&index_file->refs, 1);
    return index_file;
}

void index_file_unref(IndexFile *index_file) {
    if (atomic_count_sub(&index_file->refs, 1))
        return;
    page_guard_free(index_file->guard);
    if (index_file->is_in_memory)
        mem_free((void *)(uintptr_t)index_file->bytes);
    else
        disk_unmap(index_file->bytes, index_file->head.file_bytes);
    mem_free(index_file);
}

bool index_file_is_failing(const IndexFile *index_file) {
    return index_file->guard && page_guard_has_repaired(index_file->guard);
}

bool index_file_is_whole(const IndexFile *index_file) {
    if (index_file->is_in_memory)
        return true; /* what was checked when it was read */
    const char *sums = index_file->bytes + index_file->head.body_end;
    for (uint64_t at = INDEX_FILE_HEAD_BYTES; at < index_file->head.body_end;
         at += INDEX_FILE_SUM_BYTES) {
        uint64_t left = index_file->head.body_end - at, want;
        memcpy(&want, sums + (at - INDEX_FILE_HEAD_BYTES) / INDEX_FILE_SUM_BYTES * sizeof want,
               sizeof want);
        if (hash_checksum(index_file->bytes + at,
                          left < INDEX_FILE_SUM_BYTES ? left : INDEX_FILE_SUM_BYTES) != want)
            return false;
        if (at > INDEX_FILE_HEAD_BYTES && (at - INDEX_FILE_HEAD_BYTES) % FORGET_BYTES == 0)
            index_file_forget(index_file);
    }
    return true;
}

void index_file_forget(const IndexFile *index_file) {
    if (index_file->guard)
        page_guard_forget(index_file->guard);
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
    const char *at = (const char *)section(index_file, INDEX_FILE_SLOTS) + page->at;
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
    const char *at = (const char *)section(index_file, INDEX_FILE_SLOTS) + page->at;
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
    const char *at = (const char *)section(index_file, INDEX_FILE_SLOTS) + page->at;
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
    const uint64_t *index = section(index_file, INDEX_FILE_STATE_INDEX);
    return (const char *)section(index_file, INDEX_FILE_STATES) + index[block];
}

static const char *text_block(const IndexFile *index_file, uint32_t block) {
    const uint64_t *index = section(index_file, INDEX_FILE_TEXT_INDEX);
    return (const char *)section(index_file, INDEX_FILE_TEXTS) + index[block];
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
    const IndexFileBucket *buckets = section(index_file, INDEX_FILE_HASH);
    uint64_t b = index_file_bucket_of(hash, count);
    for (uint64_t n = 0; n < count; n++, b = b + 1 == count ? 0 : b + 1) {
        const IndexFileBucket *bucket = &buckets[b];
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
    const IndexFileBucket *bucket =
        &buckets[index_file_bucket_of(hash, index_file->head.bucket_count)];
    if (step == 0) {
        __builtin_prefetch(bucket);
        return;
    }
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
    Slice first = first_of_block(index_file, 0);
    size_t same = 0;
    index_file_subject_text(index_file, index_file->head.subject_count - 1, out);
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

bool index_file_scan_next(IndexFileScan *scan, uint32_t *out_ordinal, Slice *out_text) {
    while (scan->ordinal < scan->file->head.subject_count) {
        if (scan->ordinal % INDEX_FILE_TEXT_BLOCK == 0)
            scan->at = text_block(scan->file, scan->ordinal / INDEX_FILE_TEXT_BLOCK);
        scan->at = next_text(scan->at, &scan->text, &scan->shared);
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
