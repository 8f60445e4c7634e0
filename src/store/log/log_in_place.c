/* The log overwrites its spares and SUPER, and counts on that to take no new space. This file keeps
 * that true on btrfs, and finds space where a file system copies on write all the same. */
#include <errno.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "io/disk_in_place.h"
#include "store/format/path.h"
#include "store/log/log_private.h"

static bool spare_copies_on_write(const Log *log, uint64_t number) {
    CLEANUP(path_free) char *path = path_numbered(log->log_dir, "spare.", number, "");
    return disk_copies_on_write(path);
}

/* Returns how many there were. */
static size_t remove_copying_spares(Log *log) {
    const size_t before = log_spare_count(log);

    for (size_t i = before; i-- > 0;) {
        CLEANUP(path_free)
        char *path = path_numbered(log->log_dir, "spare.", log_spare_at(log, i)->number, "");
        if (disk_copies_on_write(path) && disk_remove(path) == OK)
            (void)log_take_spare(log, log_spare_at(log, i));
    }
    return before - log_spare_count(log);
}

/* After a failure the file stays as it is, and the next start tries again. */
static void replace_if_copying(const Log *log, const char *name) {
    CLEANUP(path_free) char *path = path_join(log->dir, name);
    char *bytes;
    size_t len;

    if (!disk_copies_on_write(path) || disk_read_file(path, SUPER_BYTES, &bytes, &len) != OK)
        return;
    if (disk_write_file(path, slice_from(bytes, len), 0600) != OK)
        LOG_DEBUG("file not replaced", "path=%s", path);
    mem_free(bytes);
}

void log_prepare_overwrites(Log *log) {
    char reason[128];
    Status status = disk_overwrite_in_place(log->dir);

    if (status == OK)
        status = disk_overwrite_in_place(log->log_dir);
    if (status == ERR_IO)
        LOG_WARNING("btrfs copies the log on write, so it needs up to twice the space",
                    "dir=%s why=\"%s\" next=\"run chattr +C on that folder and its folder log\"",
                    log->dir, strerror_r(errno, reason, sizeof reason));
    if (status != OK)
        return;
    log->may_have_copying_files = true;
    if (remove_copying_spares(log))
        disk_refresh_free_bytes(log->log_dir);
    replace_if_copying(log, "SUPER.a");
    replace_if_copying(log, "SUPER.b");
}

bool log_may_reuse_spare(const Log *log, Segment spare) {
    return !log->may_have_copying_files || !spare_copies_on_write(log, spare.number);
}

bool log_give_up_spare(Log *log) {
    for (size_t i = 0; i < log_spare_count(log); i++) {
        const Segment *spare = log_spare_at(log, i);
        const uint64_t bytes = spare->bytes;
        if (bytes)
            log_cut_spare(log, spare, 0);
        if (spare->bytes == bytes)
            continue;
        LOG_WARNING("the volume has no space for overwrites, so a spare segment is removed",
                    "dir=%s bytes=%llu next=\"the file system copies on write: remove its "
                    "snapshots, delete data, or enlarge the volume\"",
                    log->dir, (unsigned long long)bytes);
        log->space_checked_ns = 0;
        return true;
    }
    return false;
}
