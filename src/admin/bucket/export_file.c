#include "admin/bucket/export_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/disk.h"

static const int ENDING_SIGNALS[] = {SIGHUP, SIGINT, SIGTERM};
static char partial_path[PATH_MAX];

static void on_ending_signal(int number) {
    (void)unlink(partial_path);
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

/* Only its owner can read the file, as values are often secrets. */
static bool open_partial(ExportFile *file, const char *path) {
    buf_append(&file->path, slice_of_text(path));
    buf_printf(&file->partial, "%s.partial-XXXXXX", path);
    file->fd = mkostemp(file->partial.ptr, O_CLOEXEC);
    if (file->fd < 0) {
        buf_clear(&file->partial);
        return false;
    }
    (void)snprintf(partial_path, sizeof partial_path, "%s", buf_text(&file->partial));
    for (size_t i = 0; i < sizeof ENDING_SIGNALS / sizeof ENDING_SIGNALS[0]; i++)
        if (signal(ENDING_SIGNALS[i], on_ending_signal) == SIG_IGN) /* as under nohup */
            (void)signal(ENDING_SIGNALS[i], SIG_IGN);
    return true;
}

bool export_file_open(ExportFile *file, const char *path) {
    char resolved[PATH_MAX];
    struct stat status;

    *file = (ExportFile){.fd = STDOUT_FILENO};
    (void)signal(SIGXFSZ, SIG_IGN);
    if (!path || strcmp(path, "-") == 0 || strcmp(path, "/dev/stdout") == 0)
        return true;
    file->fd = open(path, O_WRONLY | O_CLOEXEC);
    if (file->fd < 0)
        return errno == ENOENT && path[0] && open_partial(file, path);
    if (fstat(file->fd, &status) != 0)
        return false;
    if (!S_ISREG(status.st_mode))
        return true;
    (void)close(file->fd);
    file->fd = -1;
    return realpath(path, resolved) && open_partial(file, resolved);
}

bool export_file_write(ExportFile *file, Slice bytes) {
    while (bytes.len) {
        const ssize_t written = write(file->fd, bytes.ptr, bytes.len);
        if (written < 0 && errno != EINTR)
            return false;
        bytes = slice_from_at(bytes, written < 0 ? 0 : (size_t)written);
    }
    return true;
}

bool export_file_finish(ExportFile *file) {
    if (!file->partial.len)
        return true;
    if (fsync(file->fd) != 0 || rename(buf_text(&file->partial), buf_text(&file->path)) != 0)
        return false;
    buf_clear(&file->partial);
    return disk_sync_dir(dirname(file->path.ptr)) == OK;
}

void export_file_close(ExportFile *file) {
    if (file->partial.len)
        (void)unlink(buf_text(&file->partial));
    if (file->fd >= 0 && file->fd != STDOUT_FILENO)
        (void)close(file->fd);
    buf_done(&file->path);
    buf_done(&file->partial);
}
