#include "store/repair/bad.h"

#include <stdio.h>

#include "base/log.h"
#include "io/disk.h"
#include "store/format/path.h"

void bad_keep_block(const char *bad_dir, LogPosition at, const char *bytes, size_t len) {
    char name[80];
    (void)snprintf(name, sizeof name, "log-%llu-%llu.block",
                   (unsigned long long)log_position_segment(at),
                   (unsigned long long)log_position_offset(at));
    CLEANUP(path_free) char *path = path_join(bad_dir, name);
    DiskFile *file;
    Status status = disk_open(path, DISK_WRITE | DISK_CREATE | DISK_EXCLUSIVE, &file);
    if (status == OK) {
        struct iovec part = {(void *)(uintptr_t)bytes, len};
        status = disk_write(file, &part, 1, 0);
        disk_close(file);
        if (status != OK && disk_remove(path) != OK) /* a part would pass for the copy */
            LOG_WARNING("part of a copy not removed", "path=%s", path);
    }
    if (status != OK && status != ERR_EXISTS)
        LOG_WARNING("damaged bytes not copied", "path=%s why=%s", path, status_text(status));
}
