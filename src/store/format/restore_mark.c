#include "store/format/restore_mark.h"

#include "io/disk.h"
#include "store/format/path.h"

static const char name[] = "RESTORING";

Status restore_mark_set(const char *dir) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    DiskFile *file;
    Status status = disk_open(path, DISK_WRITE | DISK_CREATE | DISK_EXCLUSIVE, &file);
    if (status != OK)
        return status;
    disk_close(file);
    return disk_sync_dir(dir);
}

Status restore_mark_clear(const char *dir) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    Status status = disk_remove(path);
    return status == OK ? disk_sync_dir(dir) : status;
}

Status restore_mark_find(const char *dir) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    return path_file_bytes(path, &(uint64_t){0});
}
