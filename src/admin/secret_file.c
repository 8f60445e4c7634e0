#include "admin/secret_file.h"

#include <fcntl.h>
#include <libgen.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/slice.h"
#include "io/disk.h"

bool secret_file_create(SecretFile *file, const char *path) {
    const int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    if (fd >= 0)
        *file = (SecretFile){path, fd};
    return fd >= 0;
}

bool secret_file_take_output(const SecretFile *file) {
    return !file->path || dup2(file->fd, STDOUT_FILENO) >= 0;
}

bool secret_file_finish(SecretFile *file) {
    if (!file->path)
        return true;
    char *copy = slice_to_text(slice_of_text(file->path));
    file->is_finished = fsync(file->fd) == 0 && disk_sync_dir(dirname(copy)) == OK;
    mem_free(copy);
    return file->is_finished;
}

void secret_file_close(SecretFile *file) {
    if (!file->path)
        return;
    (void)close(file->fd);
    if (!file->is_finished)
        (void)unlink(file->path);
}
