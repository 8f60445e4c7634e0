/* LogReader: the open files of segments. */
#include "base/mem.h"
#include "io/file_limit.h"
#include "store/format/path.h"
#include "store/log/log_reader_private.h"

SegmentFile *reader_file_find(LogReader *reader, uint64_t segment) {
    for (size_t i = reader->files.len; i-- > 0;)
        if (reader->files.at[i]->segment == segment) {
            SegmentFile *file = reader->files.at[i];
            if (i + 1 < reader->files.len) {
                vec_remove_ordered(&reader->files, i);
                vec_push(&reader->files, file);
            }
            return file;
        }
    return NULL;
}

void reader_file_free(SegmentFile *file) {
    disk_close(file->file);
    disk_close(file->direct);
    cipher_stream_free(file->stream);
    mem_free(file);
}

/* The other way of reading the same file, or NULL. */
DiskFile **reader_file_slot(SegmentFile *file, bool is_direct) {
    return is_direct ? &file->direct : &file->file;
}

/* All readers together take a quarter of the kept descriptors at most, two for each file. */
static size_t files_max(const LogReader *reader) {
    const uint64_t share = file_limit_kept() / 4 / 2 / (reader->home ? reader->home->count : 1);
    return share < READER_FILES_MAX ? share : READER_FILES_MAX;
}

/* Takes file. head: NULL when the segment is not encrypted. */
SegmentFile *reader_file_add(LogReader *reader, uint64_t segment, DiskFile *file, bool is_direct,
                             uint64_t bytes, const CipherHead *head) {
    SegmentFile *known = reader_file_find(reader, segment);
    if (known) {
        DiskFile **slot = reader_file_slot(known, is_direct);
        if (*slot)
            disk_close(file);
        else
            *slot = file;
        return known;
    }
    const size_t max = files_max(reader);
    for (size_t i = 0; i < reader->files.len && reader->files.len >= max;) {
        SegmentFile *old = reader->files.at[i];
        if (old->users) {
            i++;
            continue;
        }
        reader_file_free(old);
        vec_remove_ordered(&reader->files, i);
    }
    SegmentFile *added = mem_zalloc(sizeof *added);
    *added = (SegmentFile){.segment = segment, .bytes = bytes, .is_encrypted = head != NULL};
    if (head)
        added->head = *head;
    *reader_file_slot(added, is_direct) = file;
    vec_push(&reader->files, added);
    return added;
}

Status reader_file_open(const char *path, bool is_direct, DiskFile **out_file,
                        uint64_t *out_bytes) {
    DiskFile *file;
    Status status = disk_open(path, is_direct ? DISK_READ | DISK_DIRECT : DISK_READ, &file);
    if (status != OK)
        return status;
    status = disk_size(file, out_bytes);
    if (status != OK) {
        disk_close(file);
        return status;
    }
    *out_file = file;
    return OK;
}

/* As it stands in the segment. ERR_CORRUPT: it does not. */
Status reader_find_cipher(const LogReader *reader, uint64_t segment, DiskFile *file, uint64_t bytes,
                          bool *out_is_encrypted, CipherHead *out_head) {
    Status status = log_cipher_find(reader->log, file, bytes, segment, out_head);
    *out_is_encrypted = status == OK;
    return status == ERR_NOT_FOUND ? OK : status;
}

/* On home. */
Status reader_decrypt(LogReader *reader, SegmentFile *file, uint64_t offset, char *bytes,
                      size_t len) {
    if (!file->is_encrypted)
        return OK;
    if (file->stream == NULL) {
        Status status =
            cipher_stream_open(log_cipher(reader->log), CIPHER_LOG, &file->head, &file->stream);
        if (status != OK)
            return status;
    }
    cipher_stream_apply(file->stream, offset, bytes, bytes, len);
    return OK;
}

char *reader_segment_path(const LogReader *reader, uint64_t segment) {
    return path_numbered(reader->log->log_dir, "", segment, ".log");
}

Status reader_open_now(LogReader *reader, uint64_t segment, SegmentFile **out_file) {
    *out_file = reader_file_find(reader, segment);
    if (*out_file && (*out_file)->file)
        return OK;
    CLEANUP(path_free) char *path = reader_segment_path(reader, segment);
    DiskFile *file;
    uint64_t bytes;
    bool is_encrypted;
    CipherHead head;
    Status status = reader_file_open(path, false, &file, &bytes);
    if (status != OK)
        return status;
    status = reader_find_cipher(reader, segment, file, bytes, &is_encrypted, &head);
    if (status == OK)
        *out_file =
            reader_file_add(reader, segment, file, false, bytes, is_encrypted ? &head : NULL);
    else
        disk_close(file);
    return status;
}
