#include "store/format/witness_file.h"

#include <string.h>

#include "base/buf.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/mem.h"
#include "io/disk.h"
#include "store/format/path.h"

enum { BIRTH_UNKNOWN = 0, BIRTH_OF_COPY = 1, HEAD_BYTES = 16, FILE_BYTES_MAX = 1024 * 1024 };
enum { MISSES_VERSION = 3 };
#define MAGIC     LIT("HWWITNS2")
#define MAGIC_V1  LIT("HWWITNS1")
#define IS_INODE  ((uint64_t)1 << 63)
#define NO_SERVER UINT64_MAX

static uint64_t inode_of(DiskFile *file) {
    uint64_t inode = disk_inode(file);
    return inode ? inode | IS_INODE : BIRTH_UNKNOWN;
}

static bool has_birth(const char *path, uint64_t birth) {
    DiskFile *file;
    if (disk_open(path, DISK_READ, &file) != OK)
        return false;
    uint64_t found = birth & IS_INODE ? inode_of(file) : disk_birth_ns(file);
    disk_close(file);
    return found == birth;
}

bool peer_blocks_parse(Slice bytes, size_t each_bytes, PeerBlocks *out) {
    for (; bytes.len >= each_bytes; bytes = slice_from_at(bytes, each_bytes)) {
        PeerBlock peer = {0};
        memcpy(&peer, bytes.ptr, each_bytes);
        vec_push(out, peer);
    }
    return bytes.len == 0;
}

void witness_file_done(WitnessFile *file) {
    vec_done(&file->runs);
    vec_done(&file->peers);
}

static bool parse_body(Slice body, WitnessFile *file) {
    enum { COUNTS_BYTES = 16 };
    if (body.len < COUNTS_BYTES)
        return false;
    file->unsynced_boot = bytes_get_u64(body.ptr);
    uint64_t count = bytes_get_u64(body.ptr + 8);
    body = slice_from_at(body, COUNTS_BYTES);
    if (count > body.len / sizeof(OwnRun))
        return false;
    for (; count > 0; count--, body = slice_from_at(body, sizeof(OwnRun)))
        vec_push(&file->runs, ((OwnRun){bytes_get_u64(body.ptr), bytes_get_u64(body.ptr + 8)}));
    return peer_blocks_parse(body, sizeof(PeerBlock), &file->peers);
}

static uint64_t last_run(const WitnessFile *file) {
    return file->runs.len ? file->runs.at[file->runs.len - 1].id : 0;
}

static void take_own_entry(WitnessFile *file) {
    file->lacks_misses = true;
    for (size_t i = file->peers.len; i-- > 0;) {
        if (file->peers.at[i].server != NO_SERVER)
            continue;
        file->has_dropped_block = file->peers.at[i].run != 0;
        file->peers_to_warn = file->peers.at[i].block;
        file->lacks_misses = file->peers.at[i].version < MISSES_VERSION ||
                             file->peers.at[i].heard_in != last_run(file);
        vec_remove_ordered(&file->peers, i);
    }
}

static Status parse(Slice bytes, const char *path, WitnessFile *out_file) {
    if (bytes.len < HEAD_BYTES + sizeof(uint64_t))
        return ERR_CORRUPT;
    bytes.len -= sizeof(uint64_t);
    if (bytes_get_u64(bytes.ptr + bytes.len) != hash_checksum(bytes.ptr, bytes.len))
        return ERR_CORRUPT;
    uint64_t birth = bytes_get_u64(bytes.ptr + MAGIC.len);
    WitnessFile file = {.is_copy = birth != BIRTH_UNKNOWN && !has_birth(path, birth)};
    Slice body = slice_from_at(bytes, HEAD_BYTES);
    bool is_good = slice_starts_with(bytes, MAGIC_V1)
                       ? peer_blocks_parse(body, PEER_BLOCK_V1_BYTES, &file.peers)
                       : slice_starts_with(bytes, MAGIC) && parse_body(body, &file);
    if (!is_good) {
        witness_file_done(&file);
        return ERR_CORRUPT;
    }
    take_own_entry(&file);
    *out_file = file;
    return OK;
}

Status witness_file_read(const char *dir, WitnessFile *out_file) {
    CLEANUP(path_free) char *path = path_join(dir, "WITNESS");
    char *bytes;
    size_t len;
    Status status = disk_read_file(path, FILE_BYTES_MAX, &bytes, &len);
    if (status != OK)
        return status == ERR_FULL ? ERR_CORRUPT : status;
    status = parse(slice_from(bytes, len), path, out_file);
    mem_free(bytes);
    return status;
}

static Status write_content(DiskFile *to, uint64_t birth, const WitnessFile *file) {
    Buf bytes = {0};
    buf_append(&bytes, MAGIC);
    bytes_append_u64(&bytes, birth);
    bytes_append_u64(&bytes, file->unsynced_boot);
    bytes_append_u64(&bytes, file->runs.len);
    for (size_t i = 0; i < file->runs.len; i++)
        buf_append_bytes(&bytes, &file->runs.at[i], sizeof(OwnRun));
    for (size_t i = 0; i < file->peers.len; i++)
        buf_append_bytes(&bytes, &file->peers.at[i], sizeof(PeerBlock));
    const PeerBlock own = {.server = NO_SERVER,
                           .run = file->has_dropped_block,
                           .block = file->peers_to_warn,
                           .version = MISSES_VERSION,
                           .heard_in = last_run(file)};
    buf_append_bytes(&bytes, &own, sizeof own);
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
    status = write_content(to, birth ? birth : inode_of(to), file);
    if (status == OK)
        status = disk_rename(temporary, path);
    /* Some file systems give the time of the last change for the birth. */
    if (status == OK && birth > BIRTH_OF_COPY && !has_birth(path, birth))
        status = write_content(to, inode_of(to), file);
    disk_close(to);
    return status == OK ? disk_sync_dir(dir) : status;
}
