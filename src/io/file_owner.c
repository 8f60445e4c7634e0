#include "io/file_owner.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"
#include "base/mem.h"
#include "io/process.h"

static bool follows_folders;

void file_owner_follow_folders(void) {
    follows_folders = process_is_root();
}

/* The folder's owner may have put a link there, and must not get the file that it names. */
static bool is_new(const struct stat *file) {
    return file->st_uid == 0 &&
           (S_ISDIR(file->st_mode) ||
            (S_ISREG(file->st_mode) && file->st_nlink == 1 && file->st_size == 0));
}

static bool give_to_owner(int folder_fd, const char *name) {
    struct stat folder, file;
    if (fstat(folder_fd, &folder) != 0)
        return false;
    if (folder.st_uid == 0 || folder.st_mode & S_IWOTH)
        return true;
    const int fd = openat(folder_fd, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return false;
    const bool is_done =
        fstat(fd, &file) == 0 &&
        (!is_new(&file) || fchownat(fd, "", folder.st_uid, folder.st_gid, AT_EMPTY_PATH) == 0);
    (void)close(fd);
    return is_done;
}

void file_owner_on_made(const char *path) {
    if (!follows_folders)
        return;
    char *folder = mem_copy(path, strlen(path)), *name = mem_copy(path, strlen(path)), text[128];
    const int folder_fd = open(dirname(folder), O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (folder_fd < 0 || !give_to_owner(folder_fd, basename(name)))
        LOG_WARNING("The file belongs to root, not to the owner of its folder:", "\"%s\": %s", path,
                    strerror_r(errno, text, sizeof text));
    if (folder_fd >= 0)
        (void)close(folder_fd);
    mem_free(folder);
    mem_free(name);
}
