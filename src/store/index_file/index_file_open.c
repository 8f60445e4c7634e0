/* Opens an index file: checks its head, finds the checksums of its blocks, and reads its lists. */
#include "base/hash.h"
#include "base/mem.h"
#include "store/index_file/index_file_private.h"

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

/* ---- opening ---- */

static Status open_cipher(IndexFile *index_file, DiskFile *file, const Cipher *cipher) {
    char bytes[CIPHER_HEAD_BYTES];
    CipherHead head;

    const Status status = disk_read(file, bytes, sizeof bytes, INDEX_FILE_CIPHER_AT);
    if (status != OK)
        return status;
    if (!cipher_head_parse(bytes, 0, &head))
        return ERR_CORRUPT;
    return cipher_stream_open(cipher, CIPHER_INDEX_FILE, &head, &index_file->cipher);
}

static Status read_heads(IndexFile *index_file, const Cipher *cipher) {
    DiskFile *file;
    Status status = index_handle_take(index_file->handle, &file);
    if (status != OK)
        return status;
    status = index_file_head_read(file, &index_file->head, &(uint64_t){0});
    if (status == OK && index_file->head.version == INDEX_FILE_VERSION_ENCRYPTED)
        status = open_cipher(index_file, file, cipher);
    index_handle_give(index_file->handle);
    return status;
}

static Status read_own_sums(const IndexFile *index_file, uint64_t *sums) {
    const IndexFileHead *head = &index_file->head;
    const uint64_t len = index_file_sums_bytes(head);
    const Status status = index_handle_read(index_file->handle, sums, len, head->body_end);
    return status == OK && hash_checksum(sums, len) != head->sums_checksum ? ERR_CORRUPT : status;
}

static Status verify_within(const IndexFile *index_file, IndexCheck *check) {
    if (index_file->head.file_bytes > check->bytes_left)
        return OK;
    check->bytes_left -= index_file->head.file_bytes;
    return index_blocks_verify(index_file);
}

static Status open_parity(IndexFile *index_file, const IndexFileOptions *options) {
    const IndexFileHead *head = &index_file->head;
    uint64_t *own_sums = mem_alloc(index_file_sums_bytes(head));
    Status status = read_own_sums(index_file, own_sums);

    index_parity_init(&index_file->parity, options ? options->parity_path : NULL, head);
    if (options && status != ERR_FULL && index_parity_load(&index_file->parity, head)) {
        if (status != OK)
            index_blocks_note_fault(index_file, "its checksums are corrupt");
        status = verify_within(index_file, options->check);
    } else if (status == OK) {
        status = index_parity_compute(&index_file->parity, index_file->handle, head, own_sums);
    }
    mem_free(own_sums);
    return status == ERR_IO ? ERR_CORRUPT : status; /* an unreadable sector is like any bad one */
}

static Status read_lists(IndexFile *index_file) {
    Status status = OK;
    for (IndexFileSectionKind kind = 0; kind < INDEX_FILE_SECTIONS && status == OK; kind++) {
        const IndexFileSection range = index_file->head.sections[kind];
        if (!index_file_is_list(kind))
            continue;
        char *list = index_file->lists[kind] = mem_try_alloc(range.bytes);
        status = list ? index_blocks_read(index_file, range, list) : ERR_MEMORY;
    }
    return status;
}

Status index_file_open(const char *path, const Cipher *cipher, const IndexFileOptions *options,
                       IndexFile **out_index_file) {
    static AtomicCount last_id;
    IndexFile *index_file = index_file_ref(mem_zalloc(sizeof *index_file));

    index_file->id = atomic_count_add(&last_id, 1);
    index_file->handle = index_handle_new(path);
    link_init(&index_file->link);
    lock_init(&index_file->cipher_lock);
    Status status = read_heads(index_file, cipher);
    if (status == OK) {
        block_table_init(&index_file->blocks, index_file_block_count(&index_file->head));
        status = open_parity(index_file, options);
    }
    if (status == OK)
        status = read_lists(index_file);
    if (status != OK) {
        index_file_unref(index_file);
        return status;
    }
    index_inspect_add(index_file);
    *out_index_file = index_file;
    return OK;
}

IndexFile *index_file_ref(IndexFile *index_file) {
    (void)atomic_count_add(&index_file->refs, 1);
    return index_file;
}

void index_file_unref(IndexFile *index_file) {
    if (!index_inspect_unref(index_file))
        return;
    index_blocks_done(index_file);
    index_filter_done(&index_file->filter);
    for (IndexFileSectionKind kind = 0; kind < INDEX_FILE_SECTIONS; kind++)
        mem_free(index_file->lists[kind]);
    index_parity_done(&index_file->parity);
    index_handle_free(index_file->handle);
    cipher_stream_free(index_file->cipher);
    lock_done(&index_file->cipher_lock);
    mem_free(index_file);
}
