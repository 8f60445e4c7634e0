#include "store/format/witness_file.h"

#include <string.h>

#include "base/buf.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/mem.h"
#include "io/disk.h"
#include "store/format/path.h"

enum { BIRTH_UNKNOWN = 0, BIRTH_OF_COPY = 1, HEAD_BYTES = 16, FILE_BYTES_MAX = 1024 * 1024 };
static const char MAGIC[8] = {'H', 'W', 'W', 'I', 'T', 'N', 'S', '1'};

static uint64_t birth_of(const char *path) {
    DiskFile *file;
    if (disk_open(path, DISK_READ, &file) != OK)
        return BIRTH_UNKNOWN;
    uint64_t birth = disk_birth_ns(file);
    disk_close(file);
    return birth;
}

static Status parse(Slice bytes, uint64_t birth, WitnessFile *out_file) {
    uint64_t checksum;
    if (bytes.len < HEAD_BYTES + sizeof checksum)
        return ERR_CORRUPT;
    bytes.len -= sizeof checksum;
    checksum = bytes_get_u64(bytes.ptr + bytes.len);
    if (memcmp(bytes.ptr, MAGIC, sizeof MAGIC) != 0 ||
        checksum != hash_checksum(bytes.ptr, bytes.len))
        return ERR_CORRUPT;
    uint64_t said = bytes_get_u64(bytes.ptr + sizeof MAGIC);
    *out_file = (WitnessFile){.is_copy = said != BIRTH_UNKNOWN && said != birth};
    PeerBlock peer;
    for (size_t at = HEAD_BYTES; at + sizeof peer <= bytes.len; at += sizeof peer) {
        memcpy(&peer, bytes.ptr + at, sizeof peer);
        vec_push(&out_file->peers, peer);
    }
    return OK;
}

Status witness_file_read(const char *dir, WitnessFile *out_file) {
    CLEANUP(path_free) char *path = path_join(dir, "WITNESS");
    char *bytes;
    size_t len;
    Status status = disk_read_file(path, FILE_BYTES_MAX, &bytes, &len);
    if (status != OK)
        return status == ERR_FULL ? ERR_CORRUPT : status;
    status = parse(slice_from(bytes, len), birth_of(path), out_file);
    mem_free(bytes);
    return status;
}

static Status write_content(DiskFile *to, uint64_t birth, const WitnessFile *file) {
    Buf bytes = {0};
    buf_append_bytes(&bytes, MAGIC, sizeof MAGIC);
    buf_append_bytes(&bytes, &birth, sizeof birth);
    for (size_t i = 0; i < file->peers.len; i++)
        buf_append_bytes(&bytes, &file->peers.at[i], sizeof(PeerBlock));
    uint64_t checksum = hash_checksum(bytes.ptr, bytes.len);
    buf_append_bytes(&bytes, &checksum, sizeof checksum);
    Status status = disk_write(to, &(struct iovec){bytes.ptr, bytes.len}, 1, 0);
    buf_done(&bytes);
    return status == OK ? disk_sync(to) : status;
}

Status witness_file_write(const char *dir, const WitnessFile *file) {
    CLEANUP(path_free) char *path = path_join(dir, "WITNESS");
    CLEANUP(path_free) char *temporary = path_join(dir, "WITNESS.tmp");
    DiskFile *to;
    Status status = disk_remove(temporary); /* a backup may have one that was half written */
    if (status == OK || status == ERR_NOT_FOUND)
        status = disk_open(temporary, DISK_WRITE | DISK_CREATE | DISK_EXCLUSIVE, &to);
    if (status != OK)
        return status;
    uint64_t birth = file->is_copy ? BIRTH_OF_COPY : disk_birth_ns(to);
    status = write_content(to, birth, file);
    if (status == OK)
        status = disk_rename(temporary, path);
    /* Some file systems give the time of the last change for the birth. */
    if (status == OK && birth > BIRTH_OF_COPY && birth != birth_of(path))
        status = write_content(to, BIRTH_UNKNOWN, file);
    disk_close(to);
    return status == OK ? disk_sync_dir(dir) : status;
}
