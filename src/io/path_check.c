#include "io/path_check.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <linux/btrfs.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/mem.h"
#include "io/disk.h"
#include "io/symlink.h"

/* The longest beginning of path that names something. Owned. */
static char *reachable_part(const char *path) {
    char *copy = mem_copy(path, strlen(path)), *part = copy;
    struct stat info;
    for (size_t len = strlen(copy); len > 1 && copy[len - 1] == '/'; len--)
        copy[len - 1] = '\0'; /* or lstat would follow a link */
    while (lstat(part, &info) != 0 && strcmp(part, ".") != 0 && strcmp(part, "/") != 0)
        part = dirname(part);
    part = mem_copy(part, strlen(part));
    mem_free(copy);
    return part;
}

PathState path_state(const char *path) {
    struct stat info;
    if (stat(path, &info) == 0)
        return PATH_PRESENT;
    if (errno != ENOENT)
        return errno == ENOTDIR ? PATH_ABSENT : PATH_UNKNOWN;
    char *part = reachable_part(path);
    const bool is_dangling = symlink_is_dangling(part);
    mem_free(part);
    errno = ENOENT;
    return is_dangling ? PATH_UNKNOWN : PATH_ABSENT;
}

/* Names what is in the way, which may be a folder above path. */
static Status refuse(const char *path, PathUse use, Buf *out_why) {
    const int cause = errno;
    char *part = reachable_part(path), text[128];
    struct stat info;

    buf_printf(out_why, "cannot %s \"%s\": %s", use == PATH_READ ? "read" : "write", part,
               cause == ENOENT ? "the link leads nowhere. Mount its volume, or remove the link"
                               : strerror_r(cause, text, sizeof text));
    if (cause == EACCES && stat(part, &info) == 0)
        buf_printf(out_why,
                   " (owner uid %u, mode %03o; this process has uid %u). Run as the owner, or "
                   "correct it with chown -R or chmod",
                   info.st_uid, info.st_mode & ACCESSPERMS, geteuid());
    mem_free(part);
    errno = cause;
    return ERR_IO;
}

/* Some container filters answer faccessat with EPERM, so only a clear refusal counts there. */
static bool can_use(const char *path, PathUse use) {
    const int flags = (use == PATH_READ ? O_RDONLY : O_RDWR) | O_NONBLOCK | O_CLOEXEC;
    const int fd = openat(AT_FDCWD, path, flags);
    struct stat info;

    if (fd < 0 && errno == EISDIR)
        return faccessat(AT_FDCWD, path, W_OK, AT_EACCESS) == 0 ||
               (errno != EACCES && errno != EROFS);
    if (fd < 0) /* another process has a lease on it, for which the real open waits */
        return errno == EWOULDBLOCK;
    const bool is_closed_folder = fstatat(fd, ".", &info, 0) != 0 && errno == EACCES;
    (void)close(fd);
    return !is_closed_folder;
}

Status path_check(const char *path, PathUse use, Buf *out_why) {
    for (PathUse tried = PATH_READ; tried <= use; tried++) {
        if (can_use(path, tried))
            continue;
        if ((errno == ENOENT || errno == ENOTDIR) && path_state(path) != PATH_UNKNOWN)
            return OK;
        return refuse(path, tried, out_why);
    }
    return OK;
}

typedef struct Tree {
    const char *path;
    unsigned depth;
    Buf *why;
    Status status;
} Tree;

static void check_entry(void *cookie, const char *name, bool is_dir) {
    Tree *tree = cookie;
    Buf path = {0};
    buf_printf(&path, "%s/%s", tree->path, name);
    if (tree->status == OK)
        tree->status = path_check_tree(buf_text(&path), is_dir ? tree->depth - 1 : 0, tree->why);
    buf_done(&path);
}

Status path_check_tree(const char *path, unsigned depth, Buf *out_why) {
    Tree tree = {path, depth, out_why, path_check(path, PATH_READ, out_why)};
    if (tree.status != OK || depth == 0 || path_state(path) == PATH_ABSENT)
        return tree.status;
    const Status listed = disk_list(path, check_entry, &tree);
    return listed == OK || tree.status != OK ? tree.status : refuse(path, PATH_READ, out_why);
}

/* As for scp, a colon before the first slash ends a host or scheme; but not that of a time. */
static bool is_remote(Slice path) {
    for (size_t i = 0; i < path.len && path.ptr[i] != '/'; i++) {
        if (path.ptr[i] != ':')
            continue;
        const bool is_in_time =
            i >= 2 && i + 1 < path.len && isdigit((unsigned char)path.ptr[i - 2]) &&
            isdigit((unsigned char)path.ptr[i - 1]) && isdigit((unsigned char)path.ptr[i + 1]);
        if (!is_in_time || memchr(path.ptr, '@', i))
            return true;
    }
    return false;
}

Status path_check_local(Slice path, Buf *out_why) {
    Slice scheme;
    if (!is_remote(path) || !slice_cut(&path, ':', &scheme))
        return OK;
    buf_printf(out_why,
               "\"%.*s:...\" looks like a URL or a remote path, but a local folder is needed. "
               "Only backups can go to s3:// URLs; mount other storage, or copy with rclone or "
               "rsync. For a local folder of that name, begin with ./",
               SLICE_ARG(scheme));
    return ERR_SYNTAX;
}

void path_write_absolute(Buf *out, Slice path) {
    char here[PATH_MAX];
    if (!slice_starts_with(path, LIT("/")) && getcwd(here, sizeof here)) {
        buf_printf(out, "%s/", here[1] ? here : "");
        if (slice_starts_with(path, LIT("./")))
            path = slice_from_at(path, 2);
    }
    buf_append(out, path);
}

static bool read_btrfs_id(const char *path, struct btrfs_ioctl_fs_info_args *out_info) {
    struct statfs system;
    if (statfs(path, &system) != 0 || (uint32_t)system.f_type != BTRFS_SUPER_MAGIC)
        return false;
    const int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const bool is_read = fd >= 0 && ioctl(fd, BTRFS_IOC_FS_INFO, out_info) == 0;
    if (fd >= 0)
        (void)close(fd);
    return is_read;
}

/* Each subvolume of btrfs has a device number of its own. */
bool path_is_on_same_file_system(const char *one, const char *other) {
    struct btrfs_ioctl_fs_info_args ids[2] = {0};
    struct stat a, b;
    if (stat(one, &a) != 0 || stat(other, &b) != 0)
        return false;
    return a.st_dev == b.st_dev || (read_btrfs_id(one, &ids[0]) && read_btrfs_id(other, &ids[1]) &&
                                    memcmp(ids[0].fsid, ids[1].fsid, sizeof ids[0].fsid) == 0);
}
