#include "store/index_file/index_writer.h"

#include <string.h>

#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "io/atomic_count.h"
#include "store/format/path.h"

enum {
    /* Written in pieces that begin at multiples of this: Linux 6.16 and later then keep each in one
     * large page. */
    WRITE_BYTES = 2 * 1024 * 1024,
    /* Synced in steps, so that the log's syncs never find much of this in their way. */
    SYNC_BYTES = 8 * 1024 * 1024,
};

Status index_writer_open(const char *path, const Cipher *cipher, IndexFileWriter *out) {
    *out = (IndexFileWriter){.written = INDEX_FILE_HEAD_BYTES};
    if (cipher) {
        Status status = cipher_head_new(cipher, 0, &out->cipher_head);
        if (status == OK)
            status = cipher_stream_open(cipher, CIPHER_INDEX_FILE, &out->cipher_head, &out->stream);
        if (status != OK)
            return status;
    }
    out->temporary = path_join(path, "");
    out->temporary[strlen(out->temporary) - 1] = '~'; /* "<path>/" was joined */
    Status status = disk_open(out->temporary, DISK_WRITE | DISK_CREATE | DISK_TRUNCATE, &out->file);
    if (status != OK) {
        cipher_stream_free(out->stream);
        path_free(out->temporary);
        return status;
    }
    out->piece = mem_alloc(WRITE_BYTES);
    out->sum = hash_sum_new();
    hash_sum_begin(out->sum);
    return OK;
}

static void end_sum(IndexFileWriter *out) {
    vec_push(&out->sums, hash_sum_end(out->sum));
    hash_sum_begin(out->sum);
}

/* One for each INDEX_FILE_SUM_BYTES behind the head, wherever writes begin. */
static void sum_up(IndexFileWriter *out) {
    uint64_t at = out->written - INDEX_FILE_HEAD_BYTES;
    for (size_t done = 0; done < out->len;) {
        size_t room = INDEX_FILE_SUM_BYTES - (size_t)((at + done) % INDEX_FILE_SUM_BYTES);
        size_t len = out->len - done < room ? out->len - done : room;
        hash_sum_add(out->sum, out->piece + done, len);
        done += len;
        if (len == room)
            end_sum(out);
    }
}

static void flush(IndexFileWriter *out) {
    if (out->stream)
        cipher_stream_apply(out->stream, out->written, out->piece, out->piece, out->len);
    sum_up(out);
    struct iovec part = {out->piece, out->len};
    if (out->status == OK && out->is_hurried && atomic_count_get(out->is_hurried))
        out->status = ERR_CLOSED;
    if (out->status == OK && out->len)
        out->status = disk_write(out->file, &part, 1, out->written);
    out->written += out->len;
    out->len = 0;
    if (out->status == OK && out->written - out->synced >= SYNC_BYTES) {
        out->status = disk_sync(out->file);
        out->synced = out->written;
    }
}

void index_writer_put(IndexFileWriter *out, const void *bytes, size_t len) {
    const char *from = bytes;
    while (len) {
        size_t room = WRITE_BYTES - (size_t)(out->written % WRITE_BYTES) - out->len;
        size_t n = len < room ? len : room;
        memcpy(out->piece + out->len, from, n);
        out->len += n;
        from += n;
        len -= n;
        if (n == room)
            flush(out);
    }
}

uint64_t index_writer_position(const IndexFileWriter *out) {
    return out->written + out->len;
}

void index_writer_begin_section(IndexFileWriter *out, IndexFileSectionKind kind) {
    static const char zeros[8];
    index_writer_put(out, zeros, -index_writer_position(out) & 7);
    out->head.sections[kind].at = index_writer_position(out);
}

void index_writer_end_section(IndexFileWriter *out, IndexFileSectionKind kind) {
    out->head.sections[kind].bytes = index_writer_position(out) - out->head.sections[kind].at;
}

void index_writer_put_section(IndexFileWriter *out, IndexFileSectionKind kind, const void *bytes,
                              size_t len) {
    index_writer_begin_section(out, kind);
    if (len)
        index_writer_put(out, bytes, len);
    index_writer_end_section(out, kind);
}

void index_writer_put_sums(IndexFileWriter *out) {
    flush(out);
    if ((out->written - INDEX_FILE_HEAD_BYTES) % INDEX_FILE_SUM_BYTES)
        end_sum(out);
    cipher_stream_free(out->stream); /* what follows is in clear */
    out->stream = NULL;
    size_t len = out->sums.len * sizeof(uint64_t);
    char *sums = mem_copy(out->sums.at, len);
    out->head.body_end = out->written;
    out->head.sums_checksum = hash_checksum(sums, len);
    index_writer_put(out, sums, len);
    mem_free(sums);
}

/* Makes it an index file. */
static Status write_head(IndexFileWriter *out) {
    IndexFileHead *head = &out->head;
    memcpy(head->magic, "HWRUNIDX", sizeof head->magic);
    bool is_encrypted = out->cipher_head.kind != CIPHER_NONE;
    head->version = is_encrypted ? INDEX_FILE_VERSION_ENCRYPTED : INDEX_FILE_VERSION;
    head->file_bytes = out->written;
    head->head_checksum = hash_checksum(head, sizeof *head - sizeof head->head_checksum);
    Status status = out->status;
    char *page = mem_zalloc(INDEX_FILE_HEAD_BYTES);
    memcpy(page, head, sizeof *head);
    memcpy(page + INDEX_FILE_CIPHER_AT, &out->cipher_head, sizeof out->cipher_head);
    struct iovec first = {page, INDEX_FILE_HEAD_BYTES};
    if (status == OK)
        status = disk_write(out->file, &first, 1, 0);
    if (status == OK)
        status = disk_sync(out->file);
    mem_free(page);
    return status;
}

Status index_writer_finish(IndexFileWriter *out, const char *dir, const char *path) {
    flush(out);
    Status status = write_head(out);
    disk_close(out->file);
    if (status == OK)
        status = disk_rename(out->temporary, path);
    if (status == OK)
        status = disk_sync_dir(dir);
    else if (disk_remove(out->temporary) != OK)
        LOG_DEBUG("unfinished run not removed", "path=%s", out->temporary);
    cipher_stream_free(out->stream);
    path_free(out->temporary);
    vec_done(&out->sums);
    hash_sum_free(out->sum);
    mem_free(out->piece);
    return status;
}
