/* Opens an index file, and checks that it is what was written: at once, or while it is used. */
#include "base/assert.h"
#include "base/hash.h"
#include "base/mem.h"
#include "io/lock.h"
#include "store/index_file/index_file_private.h"

enum {
    FORGET_BYTES = 64 * INDEX_FILE_SUM_BYTES,  /* a check of the mapping then lets go of them */
    LATE_BYTES_MIN = 2 * INDEX_FILE_SUM_BYTES, /* a smaller body is always checked at once */
};

/* Uses read, not the mapping: a bad sector is then an error, and the pages do not count as this
 * process's memory. */
typedef struct Reader {
    DiskFile *file;
    IndexFileHead head;
    uint64_t *sums;
} Reader;

typedef struct LateCheck {
    Reader reader;
    char *path;
    IndexCorruptHandler on_corrupt;
    Lock lock;                /* for changes of what follows, and of the guard's sums */
    unsigned users;           /* of reader, which the last one closes; index_check_finish is one */
    AtomicCount is_checked[]; /* for each checksum */
} LateCheck;

/* ---- the head ---- */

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

/* ---- the body ---- */

/* Adds the parts without checksums to the guard: the head's page, and what lies behind the body. It
 * leaves out what it cannot read. */
static void guard_rest(DiskFile *file, const IndexFileHead *head, PageGuard *guard) {
    char *piece = mem_alloc(INDEX_FILE_SUM_BYTES);
    if (disk_read(file, piece, INDEX_FILE_HEAD_BYTES, 0) == OK)
        page_guard_add(guard, piece, INDEX_FILE_HEAD_BYTES, 0);
    for (uint64_t at = head->body_end; at < head->file_bytes;) {
        uint64_t left = head->file_bytes - at,
                 len = left < INDEX_FILE_SUM_BYTES ? left : INDEX_FILE_SUM_BYTES;
        if (disk_read(file, piece, len, at) == OK)
            page_guard_add(guard, piece, len, at);
        at += len;
    }
    mem_free(piece);
}

/* A sector that cannot be read is corrupt like any other. */
static Status read_body(DiskFile *file, void *to, size_t len, uint64_t at) {
    const Status status = disk_read(file, to, len, at);
    return status == ERR_IO || status == ERR_RANGE ? ERR_CORRUPT : status;
}

static size_t sum_count(const IndexFileHead *head) {
    return index_file_sums_bytes(head) / sizeof(uint64_t);
}

static Status read_sums(Reader *reader) {
    const uint64_t len = index_file_sums_bytes(&reader->head);
    reader->sums = mem_try_alloc(len + 1);
    Status status = reader->sums ? OK : ERR_MEMORY;
    if (status == OK && len)
        status = read_body(reader->file, reader->sums, len, reader->head.body_end);
    if (status == OK && hash_checksum(reader->sums, len) != reader->head.sums_checksum)
        status = ERR_CORRUPT;
    return status;
}

static void reader_done(Reader *reader) {
    disk_close(reader->file);
    mem_free(reader->sums);
    *reader = (Reader){0};
}

/* What the i-th checksum covers. */
static IndexFileSection piece_range(const IndexFileHead *head, size_t i) {
    const uint64_t at = INDEX_FILE_HEAD_BYTES + (uint64_t)i * INDEX_FILE_SUM_BYTES;
    const uint64_t left = head->body_end - at;
    return (IndexFileSection){at, left < INDEX_FILE_SUM_BYTES ? left : INDEX_FILE_SUM_BYTES};
}

static Status read_piece(const Reader *reader, size_t i, char *piece) {
    const IndexFileSection range = piece_range(&reader->head, i);
    const Status status = read_body(reader->file, piece, range.bytes, range.at);
    return status == OK && hash_checksum(piece, range.bytes) != reader->sums[i] ? ERR_CORRUPT
                                                                                : status;
}

static void guard_piece(const IndexFile *index_file, size_t i, const char *piece) {
    const IndexFileSection range = piece_range(&index_file->head, i);
    page_guard_add(index_file->guard, piece, range.bytes, range.at);
}

/* Skips the places, which have their own checksums and serve only when this check fails. */
static Status check_body(const IndexFile *index_file, const Reader *reader) {
    char *piece = mem_alloc(INDEX_FILE_SUM_BYTES);
    Status status = OK;
    for (size_t i = 0; i < sum_count(&reader->head) && status == OK; i++) {
        status = read_piece(reader, i, piece);
        if (status == OK)
            guard_piece(index_file, i, piece);
    }
    mem_free(piece);
    if (status == OK)
        guard_rest(reader->file, &reader->head, index_file->guard);
    return status;
}

/* ---- checking while it is used ---- */

/* Takes reader. */
static LateCheck *late_check_new(Reader reader, const char *path, IndexCorruptHandler on_corrupt) {
    LateCheck *late = mem_zalloc(sizeof *late + sum_count(&reader.head) * sizeof(AtomicCount));
    late->reader = reader;
    late->path = slice_to_text(slice_of_text(path));
    late->on_corrupt = on_corrupt;
    late->users = 1;
    lock_init(&late->lock);
    return late;
}

static void late_check_free(LateCheck *late) {
    if (!late)
        return;
    reader_done(&late->reader);
    lock_done(&late->lock);
    mem_free(late->path);
    mem_free(late);
}

/* False: another thread has checked the piece meanwhile. */
static bool take_reader(LateCheck *late, size_t i) {
    lock_take(&late->lock);
    const bool is_needed = !atomic_count_get(&late->is_checked[i]);
    late->users += is_needed;
    lock_give(&late->lock);
    return is_needed;
}

static void release_reader(LateCheck *late) {
    lock_take(&late->lock);
    const bool is_last = --late->users == 0;
    lock_give(&late->lock);
    if (is_last)
        reader_done(&late->reader);
}

/* Two threads may read the same piece, but the guard must get it once. */
static Status check_piece(const IndexFile *index_file, size_t i) {
    LateCheck *late = index_file->late;
    if (atomic_count_observe(&late->is_checked[i]) || !take_reader(late, i))
        return OK;
    char *piece = mem_alloc(INDEX_FILE_SUM_BYTES);
    const Status status = read_piece(&late->reader, i, piece);
    lock_take(&late->lock);
    if (status == OK && !atomic_count_get(&late->is_checked[i])) {
        guard_piece(index_file, i, piece);
        atomic_count_publish(&late->is_checked[i], 1);
    }
    lock_give(&late->lock);
    mem_free(piece);
    release_reader(late);
    return status;
}

static Status check_range(const IndexFile *index_file, uint64_t at, uint64_t len) {
    const uint64_t body_end = index_file->head.body_end;
    const uint64_t end = (at + len < body_end ? at + len : body_end) - INDEX_FILE_HEAD_BYTES;
    Status status = OK;

    for (uint64_t i = (at - INDEX_FILE_HEAD_BYTES) / INDEX_FILE_SUM_BYTES;
         i * INDEX_FILE_SUM_BYTES < end && status == OK; i++)
        status = check_piece(index_file, i);
    return status;
}

static Status check_lists(const IndexFile *index_file) {
    const IndexFileSection *sections = index_file->head.sections;
    Status status = OK;
    for (IndexFileSectionKind kind = 0; kind < INDEX_FILE_SECTIONS && status == OK; kind++)
        if (index_file_is_list(kind))
            status = check_range(index_file, sections[kind].at, sections[kind].bytes);
    return status;
}

static _Noreturn void give_up(const LateCheck *late) {
    late->on_corrupt.run(late->on_corrupt.cookie, late->path);
    ASSERT(false);
}

void index_file_check_range(const IndexFile *index_file, uint64_t at, uint64_t len) {
    if (atomic_count_get(&index_file->duties) & INDEX_FILE_MUST_CHECK &&
        check_range(index_file, at, len) != OK)
        give_up(index_file->late);
}

static void check_rest(IndexFile *index_file, const AtomicCount *is_hurried) {
    for (size_t i = 0; i < sum_count(&index_file->head); i++) {
        if (is_hurried && atomic_count_get(is_hurried))
            return;
        if (check_piece(index_file, i) != OK)
            give_up(index_file->late);
    }
    guard_rest(index_file->late->reader.file, &index_file->head, index_file->guard);
    page_guard_watch(index_file->guard, index_file->bytes);
    (void)atomic_count_sub(&index_file->duties, INDEX_FILE_MUST_CHECK);
    release_reader(index_file->late);
}

void index_check_finish(IndexCheck *check, const AtomicCount *is_hurried) {
    for (size_t i = 0; i < check->unchecked.len; i++)
        check_rest(check->unchecked.at[i], is_hurried);
    index_check_done(check);
}

void index_check_done(IndexCheck *check) {
    for (size_t i = 0; i < check->unchecked.len; i++)
        index_file_unref(check->unchecked.at[i]);
    vec_done(&check->unchecked);
}

/* ---- opening ---- */

static uint64_t list_bytes(const IndexFile *index_file, IndexFileSectionKind kind) {
    return index_file_is_list(kind) ? index_file->head.sections[kind].bytes : 0;
}

static Status decrypt_lists(IndexFile *index_file, DiskFile *file) {
    uint64_t bytes = 0;
    for (IndexFileSectionKind kind = 0; kind < INDEX_FILE_SECTIONS; kind++)
        bytes += list_bytes(index_file, kind);
    char *to = index_file->lists = mem_try_alloc(bytes + 1);
    if (!to)
        return ERR_MEMORY;
    for (IndexFileSectionKind kind = 0; kind < INDEX_FILE_SECTIONS; kind++) {
        const IndexFileSection list = index_file->head.sections[kind];
        if (list_bytes(index_file, kind) == 0)
            continue;
        const Status status = read_body(file, to, list.bytes, list.at);
        if (status != OK)
            return status;
        index_cipher_decrypt(index_file->cipher, to, list);
        index_file->sections[kind] = to;
        to += list.bytes;
    }
    return OK;
}

/* Its lists are checked. */
static Status map_file(IndexFile *index_file, DiskFile *file, const Cipher *cipher) {
    const IndexFileHead *head = &index_file->head;
    const void *bytes;

    Status status = disk_map(file, head->file_bytes, &bytes);
    if (status != OK)
        return status;
    index_file->bytes = bytes;
    for (IndexFileSectionKind kind = 0; kind < INDEX_FILE_SECTIONS; kind++)
        index_file->sections[kind] = index_file->bytes + head->sections[kind].at;
    if (head->version != INDEX_FILE_VERSION_ENCRYPTED)
        return OK;
    (void)atomic_count_add(&index_file->duties, INDEX_FILE_MUST_DECRYPT);
    status = index_cipher_open(file, cipher, &index_file->cipher);
    return status == OK ? decrypt_lists(index_file, file) : status;
}

/* Charges check for a file that is to be checked at once. */
static bool may_check_late(IndexCheck *check, const IndexFileHead *head) {
    if (!check || !check->on_corrupt.run)
        return false;
    if (head->file_bytes > check->bytes_left && head->body_end >= LATE_BYTES_MIN)
        return true;
    check->bytes_left -=
        head->file_bytes < check->bytes_left ? head->file_bytes : check->bytes_left;
    return false;
}

static Status open_checked(IndexFile *index_file, const Reader *reader, const Cipher *cipher) {
    Status status = check_body(index_file, reader);
    if (status == OK)
        status = map_file(index_file, reader->file, cipher);
    if (status == OK)
        page_guard_watch(index_file->guard, index_file->bytes);
    return status;
}

static Status open_unchecked(IndexFile *index_file, IndexCheck *check, const Cipher *cipher) {
    Status status = check_lists(index_file);
    if (status == OK)
        status = map_file(index_file, index_file->late->reader.file, cipher);
    if (status != OK)
        return status;
    (void)atomic_count_add(&index_file->duties, INDEX_FILE_MUST_CHECK);
    vec_push(&check->unchecked, index_file_ref(index_file));
    return OK;
}

Status index_file_open(const char *path, const Cipher *cipher, IndexCheck *check,
                       IndexFile **out_index_file) {
    Reader reader = {0};
    uint64_t bytes;

    Status status = disk_open(path, DISK_READ, &reader.file);
    if (status != OK)
        return status;
    IndexFile *index_file = index_file_ref(mem_zalloc(sizeof *index_file));
    status = index_file_head_read(reader.file, &reader.head, &bytes);
    if (status == OK) {
        index_file->head = reader.head;
        index_file->guard = page_guard_new(path, bytes);
        status = read_sums(&reader);
    }
    if (status == OK && may_check_late(check, &reader.head)) {
        index_file->late = late_check_new(reader, path, check->on_corrupt);
        status = open_unchecked(index_file, check, cipher);
    } else {
        status = status == OK ? open_checked(index_file, &reader, cipher) : status;
        reader_done(&reader);
    }
    if (status == OK)
        *out_index_file = index_file;
    else
        index_file_unref(index_file);
    return status;
}

IndexFile *index_file_ref(IndexFile *index_file) {
    (void)atomic_count_add(&index_file->refs, 1);
    return index_file;
}

void index_file_unref(IndexFile *index_file) {
    if (atomic_count_sub(&index_file->refs, 1))
        return;
    page_guard_free(index_file->guard);
    late_check_free(index_file->late);
    index_cipher_free(index_file->cipher);
    mem_free(index_file->lists);
    if (index_file->bytes)
        disk_unmap(index_file->bytes, index_file->head.file_bytes);
    mem_free(index_file);
}

bool index_file_is_failing(const IndexFile *index_file) {
    return page_guard_has_repaired(index_file->guard);
}

bool index_file_is_whole(const IndexFile *index_file) {
    index_file_check_range(index_file, INDEX_FILE_HEAD_BYTES, index_file->head.body_end);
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
    page_guard_forget(index_file->guard);
}
