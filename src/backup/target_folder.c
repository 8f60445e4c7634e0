/* A Target in a local or mounted folder. */
#include <errno.h>

#include "backup/target_private.h"
#include "io/disk.h"
#include "io/path_check.h"
#include "store/format/path.h"

static Status explain(Target *target, Status status, const char *verb, const char *path) {
    if (status == OK)
        return OK;
    if (status == ERR_FULL || status == ERR_IO) /* disk.h has the first also for descriptors */
        status = errno == ENOSPC || errno == EDQUOT ? ERR_FULL : ERR_IO;
    return target_fail(target, status, "cannot %s %s: %s%s", verb, path, strerror(errno),
                       errno == EROFS ? ". Under systemd, add the folder to ReadWritePaths=" : "");
}

static char *folder_of(const char *path) {
    return slice_to_text(slice_from(path, (size_t)(strrchr(path, '/') - path)));
}

static Status put_file(Target *target, const char *name, Slice bytes) {
    CLEANUP(path_free) char *path = path_join(target_name(target), name);
    CLEANUP(path_free) char *folder = folder_of(path);
    Status status = disk_make_dirs(folder);
    if (status == OK)
        status = disk_write_file(path, bytes, 0600);
    return explain(target, status == ERR_NOT_FOUND ? ERR_IO : status, "write", path);
}

static Status get_file(Target *target, const char *name, size_t bytes_max, Buf *out) {
    CLEANUP(path_free) char *path = path_join(target_name(target), name);
    DiskFile *file = NULL;
    uint64_t bytes = 0;
    Status status = disk_open(path, DISK_READ, &file);
    if (status == OK)
        status = disk_size(file, &bytes);
    if (status == OK)
        status =
            bytes > bytes_max ? ERR_CORRUPT : disk_read(file, buf_reserve(out, bytes), bytes, 0);
    if (status == OK)
        out->len = bytes;
    disk_close(file);
    return explain(target, status, "read", path);
}

static Status remove_file(Target *target, const char *name) {
    CLEANUP(path_free) char *path = path_join(target_name(target), name);
    CLEANUP(path_free) char *folder = folder_of(path);
    Status status = disk_remove(path);
    if (status == OK)
        status = disk_sync_dir(folder);
    if (status == OK) /* as in S3, a folder goes with its last file */
        (void)!disk_remove(folder);
    return explain(target, status, "remove", path);
}

typedef struct Listing {
    Target *target;
    const char *folder;
    Slice start; /* of the names */
    TargetEach *each;
    void *cookie;
    Status status;
} Listing;

static void on_name(void *cookie, const char *name, bool is_dir) {
    Listing *listing = cookie;
    if (!slice_starts_with(slice_of_text(name), listing->start))
        return;
    CLEANUP(path_free) char *path = path_join(listing->folder, name);
    TargetEntry entry = {slice_of_text(name), .is_folder = is_dir};
    Status status = is_dir ? OK : path_file_bytes(path, &entry.bytes);
    if (status == OK)
        listing->each(listing->cookie, &entry);
    else if (status != ERR_NOT_FOUND)
        listing->status = explain(listing->target, status, "read", path);
}

static Status list_folder(Target *target, const char *prefix, TargetEach *each, void *cookie) {
    const char *slash = strrchr(prefix, '/'), *start = slash ? slash + 1 : prefix;
    CLEANUP(path_free) char *folder = mem_copy(prefix, (size_t)(start - prefix));
    CLEANUP(path_free) char *path = path_join(target_name(target), folder);
    Listing listing = {target, path, slice_of_text(start), each, cookie, OK};
    if (path_state(path) == PATH_ABSENT)
        return OK;
    return disk_list(path, on_name, &listing) == OK ? listing.status
                                                    : explain(target, ERR_IO, "list", path);
}

Status target_folder_open(Target *target, const TargetSettings *settings) {
    static const TargetOps ops = {put_file, get_file, remove_file, list_folder};
    target->ops = &ops;
    path_write_absolute(&target->name, settings->to);
    return path_check_local(settings->to, &target->error);
}
