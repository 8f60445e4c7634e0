#include "store/format/archive_dir.h"

#include "base/buf.h"
#include "base/bytes.h"
#include "io/disk.h"
#include "store/format/path.h"

enum { PART_HEAD_BYTES = CIPHER_HEAD_BYTES + 8, FILE_MODE = 0600 };

static char *data_path(const ArchiveDir *dir) {
    return path_join(dir->path, dir->cipher ? "stream.arc.s2.enc" : "stream.arc.s2");
}

static char *json_path(const ArchiveDir *dir) {
    return path_join(dir->path, dir->cipher ? "backup.json.enc" : "backup.json");
}

bool archive_dir_is_complete(const ArchiveDir *dir) {
    CLEANUP(path_free) char *path = json_path(dir);
    return path_file_bytes(path, &(uint64_t){0}) == OK;
}

static Status apply_cipher(const Cipher *cipher, const CipherHead *head, char *bytes, size_t len) {
    CipherStream *stream;
    Status status = cipher_stream_open(cipher, CIPHER_CHECKPOINT, head, &stream);
    if (status != OK)
        return status;
    cipher_stream_apply(stream, 0, bytes, bytes, len);
    cipher_stream_free(stream);
    return OK;
}

/* Makes what the file has at offset. */
static Status encode(const Cipher *cipher, uint64_t offset, Slice bytes, Buf *out) {
    CipherHead head;
    if (!cipher) {
        buf_append(out, bytes);
        return OK;
    }
    Status status = cipher_head_new(cipher, offset, &head);
    if (status != OK)
        return status;
    buf_append_bytes(out, &head, sizeof head);
    bytes_append_u64(out, bytes.len);
    buf_append(out, bytes);
    return apply_cipher(cipher, &head, out->ptr + PART_HEAD_BYTES, bytes.len);
}

Status archive_dir_append(ArchiveDir *dir, Slice bytes) {
    CLEANUP(path_free) char *path = data_path(dir);
    DiskFile *file = NULL;
    Buf part = {0};
    Status status = dir->size ? OK : disk_make_dirs(dir->path);
    if (status == OK)
        status = disk_open(path, DISK_WRITE | (dir->size ? 0 : DISK_CREATE | DISK_TRUNCATE), &file);
    if (status == OK)
        status = encode(dir->cipher, dir->size, bytes, &part);
    if (status == OK)
        status = disk_write(file, &(struct iovec){part.ptr, part.len}, 1, dir->size);
    if (status == OK)
        status = disk_sync(file);
    if (status == OK)
        dir->size += part.len;
    disk_close(file);
    buf_done(&part);
    return status;
}

Status archive_dir_finish(const ArchiveDir *dir, Slice backup_json) {
    CLEANUP(path_free) char *path = json_path(dir);
    Buf part = {0};
    Status status = disk_sync_dir(dir->path);
    if (status == OK)
        status = encode(dir->cipher, 0, backup_json, &part);
    if (status == OK)
        status = disk_write_file(path, buf_slice(&part), FILE_MODE);
    buf_done(&part);
    return status == OK ? disk_sync_dir(dir->path) : status;
}

/* --- decrypting --- */

static Status read_part(const Cipher *cipher, DiskFile *file, uint64_t size, uint64_t at,
                        Buf *out) {
    char raw[PART_HEAD_BYTES];
    CipherHead head;
    Status status = size - at < sizeof raw ? ERR_CORRUPT : disk_read(file, raw, sizeof raw, at);
    if (status != OK)
        return status;
    uint64_t len = bytes_get_u64(raw + CIPHER_HEAD_BYTES);
    if (!cipher_head_parse(raw, at, &head) || len > size - at - sizeof raw)
        return ERR_CORRUPT;
    buf_clear(out);
    status = disk_read(file, buf_reserve(out, len), len, at + sizeof raw);
    out->len = len;
    return status == OK ? apply_cipher(cipher, &head, out->ptr, len) : status;
}

static Status decrypt_file(const ArchiveDir *from, ArchiveDir *to, bool is_json) {
    CLEANUP(path_free) char *path = is_json ? json_path(from) : data_path(from);
    DiskFile *file = NULL;
    uint64_t size = 0;
    Buf part = {0};
    Status status = disk_open(path, DISK_READ, &file);
    if (status == OK)
        status = disk_size(file, &size);
    for (uint64_t at = 0; status == OK && (at == 0 || at < size);
         at += PART_HEAD_BYTES + part.len) {
        status = read_part(from->cipher, file, size, at, &part);
        if (status == OK)
            status = is_json ? archive_dir_finish(to, buf_slice(&part))
                             : archive_dir_append(to, buf_slice(&part));
    }
    disk_close(file);
    buf_done(&part);
    return status;
}

Status archive_dir_decrypt(const ArchiveDir *dir, const char *to) {
    ArchiveDir plain = {.path = to};
    if (!dir->cipher || !archive_dir_is_complete(dir))
        return ERR_NOT_FOUND;
    if (archive_dir_is_complete(&plain))
        return ERR_EXISTS;
    Status status = decrypt_file(dir, &plain, false);
    return status == OK ? decrypt_file(dir, &plain, true) : status;
}
