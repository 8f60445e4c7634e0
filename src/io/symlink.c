#include "io/symlink.h"

#include <errno.h>
#include <sys/stat.h>

bool symlink_is_broken(const char *path) {
    struct stat info;
    return lstat(path, &info) == 0 && S_ISLNK(info.st_mode) && stat(path, &info) != 0;
}

bool symlink_is_dangling(const char *path) {
    return symlink_is_broken(path) && errno == ENOENT;
}
