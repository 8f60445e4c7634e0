#include "backup/fetch.h"

#include <errno.h>
#include <inttypes.h>

#include "backup/transfers.h"
#include "base/hash.h"
#include "io/clock.h"
#include "io/disk.h"
#include "store/format/path.h"

#define PROGRESS_NS ((uint64_t)5 * NS_PER_S)

static void remove_tree(void *parent, const char *name, bool is_dir) {
    CLEANUP(path_free) char *path = path_join(parent, name);
    if (disk_remove(path) != OK && is_dir) /* a link goes without being followed */
        (void)!fetch_remove_folder(path);  /* else the removal of the parent fails */
}

Status fetch_remove_folder(char *folder) {
    Status status = disk_list(folder, remove_tree, folder);
    return status == OK ? disk_remove(folder) : status;
}

typedef struct Pruning {
    const Manifest *manifest;
    const char *folder;
    size_t root_len;
    Status status;
} Pruning;

static void prune(void *cookie, const char *name, bool is_dir) {
    Pruning *pruning = cookie;
    CLEANUP(path_free) char *path = path_join(pruning->folder, name);
    const ManifestFile *file = manifest_find(pruning->manifest, path + pruning->root_len + 1);
    uint64_t bytes;
    if (pruning->status == OK && !is_dir &&
        !(file && path_file_bytes(path, &bytes) == OK && bytes <= file->bytes))
        pruning->status = disk_remove(path);
}

Status fetch_begin(Fetch *fetch, const Manifest *manifest) {
    CLEANUP(path_free) char *log = path_join(fetch->folder, "log");
    CLEANUP(path_free) char *idx = path_join(fetch->folder, "idx");
    const char *const folders[] = {fetch->folder, log, idx};
    Status status = OK;
    vec_clear(&fetch->damaged_segments);
    fetch->bytes = fetch->bytes_done = 0;
    fetch->told_ns = clock_mono_ns();
    for (size_t i = 0; i < sizeof folders / sizeof folders[0] && status == OK; i++) {
        Pruning pruning = {manifest, folders[i], strlen(fetch->folder), OK};
        status = disk_make_dirs(folders[i]);
        if (status == OK)
            status = disk_list(folders[i], prune, &pruning);
        if (status == OK)
            status = pruning.status;
    }
    return status;
}

static bool has_chunk(DiskFile *file, const Chunk *chunk, Buf *buffer) {
    buf_clear(buffer);
    char *bytes = buf_reserve(buffer, chunk->bytes);
    return disk_read(file, bytes, chunk->bytes, chunk->offset) == OK &&
           hash_checksum(bytes, chunk->bytes) == chunk->checksum;
}

/* An archived chunk is not lost, so the restore waits for the operator. */
static Status accept_chunk(Fetch *fetch, const ManifestFile *file, ChunkTransfer *got) {
    const Status status = got->status;
    const Chunk *chunk = &got->chunk;
    Buf *out = &got->bytes;
    fetch->has_target_failed =
        status == TARGET_ARCHIVED || (status != OK && !repository_is_damage(status));
    if (status == OK || fetch->has_target_failed)
        return status;
    buf_printf(fetch->damages, "%s\n", target_error(fetch->repository->target));
    if (manifest_file_segment(file))
        vec_push(&fetch->damaged_segments, manifest_file_segment(file));
    memset(buf_reserve(out, chunk->bytes - out->len), 0, chunk->bytes - out->len);
    return OK;
}

static void tell_progress(Fetch *fetch) {
    if (clock_mono_ns() - fetch->told_ns < PROGRESS_NS)
        return;
    fetch->told_ns = clock_mono_ns();
    target_tell(fetch->repository->target, "%s: fetched %" PRIu64 " of %" PRIu64 " MiB",
                fetch->repository->folder, fetch->bytes_done >> 20, fetch->bytes >> 20);
}

/* Writes chunks until at most `left` are under way. */
static Status write_chunks(Fetch *fetch, Transfers *transfers, size_t left,
                           const ManifestFile *file, DiskFile *to) {
    Status status = OK;
    while (status == OK && transfers->count > left) {
        ChunkTransfer *got = transfers_take(transfers);
        status = accept_chunk(fetch, file, got);
        if (status == OK)
            status = disk_write(to, &(struct iovec){got->bytes.ptr, got->chunk.bytes}, 1,
                                got->chunk.offset);
    }
    return status;
}

static Status fetch_file(Fetch *fetch, Transfers *transfers, Series series,
                         const ManifestFile *file) {
    CLEANUP(path_free) char *path = path_join(fetch->folder, file->path);
    Buf bytes = {0};
    DiskFile *to = NULL;
    Status status = disk_open(path, DISK_READ | DISK_WRITE | DISK_CREATE, &to);
    for (size_t i = 0; i < file->chunks.len && status == OK; i++) {
        const Chunk *chunk = &file->chunks.at[i];
        tell_progress(fetch);
        fetch->bytes_done += chunk->bytes;
        if (has_chunk(to, chunk, &bytes))
            continue;
        transfers_get(transfers, series, file->path, chunk);
        status = write_chunks(fetch, transfers, transfers_allowed(transfers, chunk), file, to);
    }
    if (status == OK)
        status = write_chunks(fetch, transfers, 0, file, to);
    if (status == OK)
        status = disk_sync(to);
    disk_close(to);
    buf_done(&bytes);
    return status;
}

/* The store may have shortened a segment between two backups. */
static bool covers(const Manifest *manifest, const ManifestFile *file) {
    const ManifestFile *own = manifest_find(manifest, file->path);
    return own && (!manifest_file_segment(file) || own->bytes >= file->bytes);
}

Status fetch_files(Fetch *fetch, const Manifest *manifest, const Manifest *but) {
    Transfers transfers = {fetch->repository};
    Status status = OK;
    for (size_t i = 0; i < manifest->files.len; i++)
        if (!covers(but, &manifest->files.at[i]))
            fetch->bytes += manifest->files.at[i].bytes;
    for (size_t i = 0; i < manifest->files.len && status == OK; i++)
        if (!covers(but, &manifest->files.at[i]))
            status = fetch_file(fetch, &transfers, manifest->name.series, &manifest->files.at[i]);
    const int cause = errno;
    transfers_done(&transfers);
    errno = cause;
    return status;
}
