/* Implements disk.h with POSIX and Linux system calls. */
#include "io/disk.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "io/disk_dry_run.h"
#include "io/disk_in_place.h"
#include "io/disk_share.h"
#include "io/file_limit.h"
#include "io/file_owner.h"
#include "io/io_memory.h"
#include "io/process.h"

enum {
    PARTS_AT_ONCE = 64,
    /* Each step of a commit waits for one such write. */
    ZEROS_AT_ONCE = 512 * 1024,
    EXTENTS_AT_ONCE = 64,
    /* The largest page of the page cache. One bad sector fails all reads of its page. */
    LARGE_PAGE_BYTES = 2 * 1024 * 1024,
    UNCACHED_AT_ONCE = 256 * 1024,
    /* A file's read errors are logged once in that time, and those of so many files at most. */
    READ_ERROR_QUIET_S = 60,
    READ_ERROR_FILES = 32,
    FILE_MODE = 0600, /* what is stored is nobody else's business */
    DIR_MODE = 0700,
};

typedef enum DurableBy { BY_WHAT_IS_TO_BE_SEEN, BY_FLAG, BY_SYNC } DurableBy;

struct DiskFile {
    int fd;
    bool is_direct; /* asked for: the caller keeps to the alignment */
    DurableBy durable_by;
    /* 1 + the number of the large page in which a cached read failed last; 0: none has. */
    _Atomic uint64_t failed_page;
};

/* The system does not know RWF_DSYNC, or a filter of system calls forbids it. */
static atomic_bool is_flag_refused;

static bool is_dry_run;

void disk_begin_dry_run(void) {
    is_dry_run = true;
}

static Status status_of_errno(void) {
    switch (errno) {
    case ENOENT:
        return ERR_NOT_FOUND;
    case EEXIST:
        return ERR_EXISTS;
    case ENOSPC:
    case EDQUOT:
    case EFBIG:
        return ERR_FULL;
    case EMFILE:
    case ENFILE:
        file_limit_report(SHORTAGE_OF_FILE);
        return ERR_FULL;
    default:
        return ERR_IO;
    }
}

/* Undoing must not hide the errno of what failed. */
static void close_quietly(int fd) {
    int why = errno;
    (void)close(fd);
    errno = why;
}

static void unlink_quietly(const char *path) {
    int why = errno;
    (void)unlink(path);
    errno = why;
}

/* Files. */

static int open_flags(int flags) {
    int os_flags = O_CLOEXEC;
    os_flags |= !(flags & DISK_WRITE) ? O_RDONLY : flags & DISK_READ ? O_RDWR : O_WRONLY;
    if (flags & (DISK_CREATE | DISK_EXCLUSIVE))
        os_flags |= O_CREAT;
    if (flags & DISK_EXCLUSIVE)
        os_flags |= O_EXCL;
    if (flags & DISK_TRUNCATE)
        os_flags |= O_TRUNC;
    return os_flags;
}

static int open_retrying(const char *path, int os_flags) {
    int fd;
    do {
        fd = open(path, os_flags, FILE_MODE);
    } while (fd < 0 && errno == EINTR);
    return fd;
}

Status disk_open(const char *path, int flags, DiskFile **out_file) {
    if (is_dry_run && flags & ~(DISK_READ | DISK_DIRECT)) {
        path = access(path, F_OK) == 0 ? path : "/dev/null";
        flags = DISK_READ;
    }
    int os_flags = open_flags(flags);
    bool is_direct = flags & DISK_DIRECT;
    int fd = open_retrying(path, is_direct ? os_flags | O_DIRECT : os_flags);
    /* File systems without direct access refuse it; the file may have been created all the same. */
    if (fd < 0 && is_direct && errno == EINVAL)
        fd = open_retrying(path, os_flags & ~O_EXCL);
    if (fd < 0)
        return status_of_errno();
    if (os_flags & O_CREAT)
        file_owner_on_made(path);

    DiskFile *file = mem_alloc(sizeof *file);
    *file = (DiskFile){.fd = fd, .is_direct = is_direct};
    *out_file = file;
    return OK;
}

void disk_close(DiskFile *file) {
    if (file == NULL)
        return;
    close_quietly(file->fd);
    mem_free(file);
}

static bool is_aligned(const void *ptr, size_t len, uint64_t offset) {
    return (((uintptr_t)ptr | len | offset) & (DISK_ALIGN - 1)) == 0;
}

/* Some file systems take the flag and refuse the transfer: then go on buffered. True when it was
 * direct. */
static bool leave_direct(DiskFile *file) {
    if (errno != EINVAL || !file->is_direct)
        return false;
    int os_flags = fcntl(file->fd, F_GETFL);
    if (os_flags < 0 || !(os_flags & O_DIRECT))
        return false;
    return fcntl(file->fd, F_SETFL, os_flags & ~O_DIRECT) == 0;
}

/* It leads to the open file, also after a rename or a removal. */
typedef struct ProcLink {
    char path[32];
} ProcLink;

static ProcLink link_of(int fd) {
    ProcLink link;
    (void)snprintf(link.path, sizeof link.path, "/proc/self/fd/%d", fd);
    return link;
}

static bool is_read_error_due(const struct stat *file) {
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static struct Logged {
        dev_t device;
        ino_t inode;
        uint64_t quiet_until_ns;
    } logged[READ_ERROR_FILES];
    const uint64_t now_ns = clock_mono_ns();
    struct Logged *unused = NULL;
    bool is_known = false;

    pthread_mutex_lock(&lock);
    for (struct Logged *at = logged; at < logged + READ_ERROR_FILES; at++)
        if (now_ns >= at->quiet_until_ns)
            unused = at;
        else
            is_known |= at->device == file->st_dev && at->inode == file->st_ino;
    const bool is_due = unused && !is_known;
    if (is_due)
        *unused = (struct Logged){file->st_dev, file->st_ino,
                                  now_ns + (uint64_t)READ_ERROR_QUIET_S * NS_PER_S};
    pthread_mutex_unlock(&lock);
    return is_due;
}

/* Callers pass on only a Status, so this is the one place that can name the file. */
static Status report_read_error(int fd, uint64_t offset) {
    const int why = errno;
    char path[PATH_MAX], reason[128];
    struct stat info;

    if (fstat(fd, &info) == 0 && S_ISREG(info.st_mode) && is_read_error_due(&info)) {
        const ssize_t len = readlink(link_of(fd).path, path, sizeof path);
        LOG_WARNING("a file gives a read error",
                    "path=%.*s near=%llu why=\"%s\" next=\"check the disk and the kernel log\"",
                    len > 0 ? (int)len : 0, path, (unsigned long long)offset,
                    strerror_r(why, reason, sizeof reason));
    }
    errno = why;
    return ERR_IO;
}

static Status read_pages(int fd, char *pages, char *to, size_t len, uint64_t offset) {
    while (len > 0) {
        const size_t skipped = offset % DISK_ALIGN;
        const size_t wanted = skipped + len < UNCACHED_AT_ONCE ? skipped + len : UNCACHED_AT_ONCE;
        const ssize_t n = pread(fd, pages, (wanted + DISK_ALIGN - 1) / DISK_ALIGN * DISK_ALIGN,
                                (off_t)(offset - skipped));
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return errno == EINVAL ? ERR_UNSUPPORTED : report_read_error(fd, offset);
        if ((size_t)n <= skipped)
            return ERR_RANGE;
        const size_t got = ((size_t)n < wanted ? (size_t)n : wanted) - skipped;
        memcpy(to, pages + skipped, got);
        to += got;
        len -= got;
        offset += got;
    }
    return OK;
}

/* Other threads may share the descriptor, so this takes another. ERR_UNSUPPORTED: it cannot. */
static Status read_past_cache(const DiskFile *file, char *to, size_t len, uint64_t offset) {
    const int fd = open_retrying(link_of(file->fd).path, O_RDONLY | O_CLOEXEC | O_DIRECT);
    if (fd < 0)
        return ERR_UNSUPPORTED;
    char *pages = io_memory_new(UNCACHED_AT_ONCE);
    const Status status = read_pages(fd, pages, to, len, offset);
    const int why = errno;
    io_memory_free(pages, UNCACHED_AT_ONCE);
    (void)close(fd);
    errno = why;
    return status;
}

static uint64_t large_page_of(uint64_t offset) {
    return offset / LARGE_PAGE_BYTES + 1;
}

static Status read_after_error(DiskFile *file, char *to, size_t len, uint64_t offset) {
    const int why = errno;
    Status status = ERR_UNSUPPORTED;

    if (why == EIO && !file->is_direct)
        status = read_past_cache(file, to, len, offset);
    if (status == ERR_UNSUPPORTED) {
        errno = why;
        return report_read_error(file->fd, offset);
    }
    atomic_store_explicit(&file->failed_page, large_page_of(offset), memory_order_relaxed);
    return status;
}

Status disk_read(DiskFile *file, void *to, size_t len, uint64_t offset) {
    ASSERT(!file->is_direct || is_aligned(to, len, offset));
    /* Each cached read there would try the bad sector again, which can take a disk seconds. */
    if (atomic_load_explicit(&file->failed_page, memory_order_relaxed) == large_page_of(offset)) {
        const Status status = read_past_cache(file, to, len, offset);
        if (status != ERR_UNSUPPORTED)
            return status;
    }
    for (char *at = to; len > 0;) {
        const uint64_t began_ns = bulk_job_is_paced(BULK_READS) ? clock_mono_ns() : 0;
        ssize_t n = pread(file->fd, at, began_ns && len > BULK_PIECE_BYTES ? BULK_PIECE_BYTES : len,
                          (off_t)offset);
        if (n < 0 && (errno == EINTR || leave_direct(file)))
            continue;
        if (n < 0)
            return read_after_error(file, at, len, offset);
        if (n == 0)
            return ERR_RANGE;
        if (began_ns)
            bulk_job_pay((size_t)n, began_ns);
        at += n;
        len -= (size_t)n;
        offset += (uint64_t)n;
    }
    return OK;
}

void disk_prefetch(DiskFile *file, size_t len, uint64_t offset) {
    (void)posix_fadvise(file->fd, (off_t)offset, (off_t)len, POSIX_FADV_WILLNEED);
}

Status disk_read_cached(DiskFile *file, void *to, size_t len, uint64_t offset) {
    if (file->is_direct)
        return ERR_AGAIN;
    struct iovec part = {to, len};
    ssize_t n = preadv2(file->fd, &part, 1, (off_t)offset, RWF_NOWAIT);
    return n == (ssize_t)len ? OK : ERR_AGAIN; /* whatever it is: disk_read will tell */
}

void disk_forget(DiskFile *file) {
    (void)posix_fadvise(file->fd, 0, 0, POSIX_FADV_DONTNEED);
}

/* Drops n written bytes from the front of the parts. */
static void advance(struct iovec **parts, int *count, size_t n) {
    while (*count > 0 && n >= (*parts)->iov_len) {
        n -= (*parts)->iov_len;
        (*parts)++;
        (*count)--;
    }
    if (n > 0) {
        (*parts)->iov_base = (char *)(*parts)->iov_base + n;
        (*parts)->iov_len -= n;
    }
}

/* flags: of pwritev2. */
static Status write_parts(DiskFile *file, struct iovec *parts, int count, uint64_t offset,
                          int flags) {
    advance(&parts, &count, 0); /* empty parts */
    while (count > 0) {
        ssize_t n = flags ? pwritev2(file->fd, parts, count, (off_t)offset, flags)
                          : pwritev(file->fd, parts, count, (off_t)offset);
        if (n < 0 && (errno == EINTR || (flags == 0 && leave_direct(file))))
            continue;
        if (n < 0)
            return status_of_errno() == ERR_FULL ? ERR_FULL : ERR_IO;
        if (n == 0) {
            errno = EIO;
            return ERR_IO;
        }
        offset += (uint64_t)n;
        advance(&parts, &count, (size_t)n);
    }
    return OK;
}

static Status write_all(DiskFile *file, const struct iovec *parts, int part_count, uint64_t offset,
                        int flags) {
    struct iovec some[PARTS_AT_ONCE];
    while (part_count > 0 && !is_dry_run) {
        int count = part_count < PARTS_AT_ONCE ? part_count : PARTS_AT_ONCE;
        size_t bytes = 0;
        for (int i = 0; i < count; i++) {
            some[i] = parts[i];
            bytes += parts[i].iov_len;
            ASSERT(!file->is_direct || is_aligned(parts[i].iov_base, parts[i].iov_len, offset));
        }
        Status status = write_parts(file, some, count, offset, flags);
        if (status != OK)
            return status;
        parts += count;
        part_count -= count;
        offset += bytes;
    }
    return OK;
}

static bool is_refusal(int why) {
    return why == EOPNOTSUPP || why == EINVAL || why == ENOSYS;
}

/* Else the next sync would send all pieces at once. This call takes the report of a failure that
 * the sync would have got. */
static Status write_back(const DiskFile *file, size_t len, uint64_t offset) {
    if (sync_file_range(file->fd, (off_t)offset, (off_t)len,
                        SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE |
                            SYNC_FILE_RANGE_WAIT_AFTER) == 0 ||
        is_refusal(errno) || errno == EPERM)
        return OK;
    return status_of_errno() == ERR_FULL ? ERR_FULL : ERR_IO;
}

static Status write_paced(DiskFile *file, struct iovec part, uint64_t offset) {
    Status status = OK;
    for (size_t at = 0; at < part.iov_len && status == OK; at += BULK_PIECE_BYTES) {
        const size_t len =
            part.iov_len - at < BULK_PIECE_BYTES ? part.iov_len - at : BULK_PIECE_BYTES;
        const uint64_t began_ns = clock_mono_ns();
        status =
            write_all(file, &(struct iovec){(char *)part.iov_base + at, len}, 1, offset + at, 0);
        if (status == OK && len > DISK_ALIGN)
            status = write_back(file, len, offset + at);
        if (status == OK && len > DISK_ALIGN)
            bulk_job_pay(len, began_ns);
    }
    return status;
}

enum { LONG_PIECE_BYTES = 4 * 1024 * 1024 };

/* The disk takes each piece while the next one is copied, which leaves little for the sync. That
 * sync also reports a piece that has failed. */
static Status write_long(DiskFile *file, struct iovec part, uint64_t offset) {
    Status status = OK;
    for (size_t at = 0; at < part.iov_len && status == OK; at += LONG_PIECE_BYTES) {
        const size_t len =
            part.iov_len - at < LONG_PIECE_BYTES ? part.iov_len - at : LONG_PIECE_BYTES;
        status =
            write_all(file, &(struct iovec){(char *)part.iov_base + at, len}, 1, offset + at, 0);
        if (status == OK)
            (void)sync_file_range(file->fd, (off_t)(offset + at), (off_t)len,
                                  SYNC_FILE_RANGE_WRITE);
    }
    return status;
}

Status disk_write(DiskFile *file, const struct iovec *parts, int part_count, uint64_t offset) {
    if (!bulk_job_is_paced(BULK_WRITES))
        return part_count == 1 && parts->iov_len > LONG_PIECE_BYTES && !file->is_direct
                   ? write_long(file, *parts, offset)
                   : write_all(file, parts, part_count, offset, 0);
    Status status = OK;
    for (int i = 0; i < part_count && status == OK; offset += parts[i++].iov_len)
        status = write_paced(file, parts[i], offset);
    return status;
}

Status disk_sync(DiskFile *file) {
    if (is_dry_run || fdatasync(file->fd) == 0)
        return OK;
    return status_of_errno() == ERR_FULL ? ERR_FULL : ERR_IO;
}

/* These sync what they wrote before RWF_DSYNC returns, and tell when that failed. Others hand the
 * flag on to whoever may not heed it (fuse, 9p), or keep a failure for themselves (nfs). */
static bool keeps_flag(int fd) {
    struct statfs info;
    return fstatfs(fd, &info) == 0 &&
           (info.f_type == EXT4_SUPER_MAGIC || info.f_type == XFS_SUPER_MAGIC);
}

/* OK, or the write's failure. By what will be known afterwards. */
static Status try_flag(DiskFile *file, const struct iovec *parts, int part_count, uint64_t offset) {
    bool is_known = file->durable_by == BY_FLAG;
    Status status = write_all(file, parts, part_count, offset, RWF_DSYNC);
    file->durable_by = BY_FLAG;
    /* Once it was taken, it is an error like any other. */
    if (status == OK || is_known || !is_refusal(errno))
        return status;
    file->durable_by = BY_SYNC;
    atomic_store_explicit(&is_flag_refused, true, memory_order_relaxed);
    LOG_DEBUG("writing and syncing with one call is refused: two are used", "errno=%d", errno);
    return OK;
}

Status disk_write_durably(DiskFile *file, const struct iovec *parts, int part_count,
                          uint64_t offset) {
    if (file->durable_by == BY_WHAT_IS_TO_BE_SEEN &&
        (atomic_load_explicit(&is_flag_refused, memory_order_relaxed) || !keeps_flag(file->fd)))
        file->durable_by = BY_SYNC;
    if (file->durable_by != BY_SYNC) {
        Status status = try_flag(file, parts, part_count, offset);
        if (status != OK || file->durable_by == BY_FLAG)
            return status;
    }
    Status status = disk_write(file, parts, part_count, offset);
    return status == OK ? disk_sync(file) : status;
}

Status disk_size(DiskFile *file, uint64_t *out_bytes) {
    struct stat info;
    if (fstat(file->fd, &info) != 0)
        return ERR_IO;
    *out_bytes = (uint64_t)info.st_size;
    return OK;
}

uint64_t disk_inode(DiskFile *file) {
    struct statfs system;
    struct stat info;
    if (fstatfs(file->fd, &system) != 0 || fstat(file->fd, &info) != 0)
        return 0;
    bool is_stable = system.f_type == EXT4_SUPER_MAGIC || system.f_type == XFS_SUPER_MAGIC ||
                     system.f_type == NFS_SUPER_MAGIC || system.f_type == TMPFS_MAGIC;
    return is_stable ? info.st_ino : 0;
}

uint64_t disk_boot_id(void) {
    enum { TEXT_BYTES_MAX = 128 };
    uint64_t id;
    char *text;
    size_t len;
    if (disk_read_file("/proc/sys/kernel/random/boot_id", TEXT_BYTES_MAX, &text, &len) == OK) {
        id = hash_checksum(text, len);
        mem_free(text);
    } else {
        process_random(&id, sizeof id);
    }
    return id | 1;
}

uint64_t disk_birth_ns(DiskFile *file) {
    struct statx info;
    if (statx(file->fd, "", AT_EMPTY_PATH, STATX_BTIME, &info) != 0 ||
        !(info.stx_mask & STATX_BTIME))
        return 0;
    return (uint64_t)info.stx_btime.tv_sec * 1000000000 + info.stx_btime.tv_nsec;
}

Status disk_cut(DiskFile *file, uint64_t bytes) {
    return is_dry_run || ftruncate(file->fd, (off_t)bytes) == 0 ? OK : ERR_IO;
}

static Status sync_parent(const char *path) {
    const char *slash = strrchr(path, '/');
    if (slash == NULL)
        return disk_sync_dir(".");
    if (slash == path)
        return disk_sync_dir("/");
    char *parent = mem_copy(path, (size_t)(slash - path));
    Status status = disk_sync_dir(parent);
    mem_free(parent);
    return status;
}

/* A BulkJob that is hurried only allocates the rest. */
static Status write_zeros(DiskFile *file, uint64_t bytes) {
    char *zeros = io_memory_new(ZEROS_AT_ONCE);
    Status status = OK;
    for (uint64_t at = 0; at < bytes && status == OK;) {
        uint64_t rest = bytes - at;
        if (bulk_job_is_hurried() && fallocate(file->fd, 0, (off_t)at, (off_t)rest) == 0)
            break;
        struct iovec part = {zeros, rest < ZEROS_AT_ONCE ? (size_t)rest : ZEROS_AT_ONCE};
        status = disk_write(file, &part, 1, at);
        at += part.iov_len;
    }
    io_memory_free(zeros, ZEROS_AT_ONCE);
    return status;
}

Status disk_create_zeroed(const char *path, uint64_t bytes, DiskZeros how) {
    if (is_dry_run)
        return OK;
    DiskFile *file;
    /* Through the page cache, zeros would cost more than all that is written over them later. */
    int direct = bytes % DISK_ALIGN == 0 ? DISK_DIRECT : 0;
    Status status = disk_open(path, DISK_WRITE | DISK_CREATE | DISK_EXCLUSIVE | direct, &file);
    if (status != OK)
        return status;
    if (how != ZEROS_ALLOCATED || fallocate(file->fd, 0, 0, (off_t)bytes) != 0)
        status = write_zeros(file, bytes);
    /* Not only the data: later syncs shall find the metadata on the disk. */
    if (status == OK && fsync(file->fd) != 0)
        status = ERR_IO;
    if (status == OK)
        (void)posix_fadvise(file->fd, 0, 0, POSIX_FADV_DONTNEED); /* zeros need no cache */
    disk_close(file);
    if (status == OK)
        status = sync_parent(path);
    if (status != OK)
        unlink_quietly(path);
    return status;
}

/* Not by SEEK_HOLE, which takes zeros in the page cache for data, and makes ZFS sync. */
uint64_t disk_unwritten_from(DiskFile *file, uint64_t offset) {
    struct fiemap *map = mem_zalloc(sizeof *map + EXTENTS_AT_ONCE * sizeof *map->fm_extents);
    uint64_t found = UINT64_MAX;
    for (uint64_t at = offset; found == UINT64_MAX;) {
        *map = (struct fiemap){.fm_start = at,
                               .fm_length = FIEMAP_MAX_OFFSET - at,
                               .fm_extent_count = EXTENTS_AT_ONCE};
        if (ioctl(file->fd, FS_IOC_FIEMAP, map) != 0)
            break;
        for (uint32_t i = 0; i < map->fm_mapped_extents && found == UINT64_MAX; i++) {
            const struct fiemap_extent *extent = &map->fm_extents[i];
            if (extent->fe_flags & FIEMAP_EXTENT_UNWRITTEN)
                found = extent->fe_logical > offset ? extent->fe_logical : offset;
            at = extent->fe_logical + extent->fe_length;
        }
        if (map->fm_mapped_extents < EXTENTS_AT_ONCE || at <= map->fm_start)
            break;
    }
    mem_free(map);
    return found;
}

/* Copy-on-write. */

/* -1: the path is not on btrfs, or cannot be opened. */
static int open_on_btrfs(const char *path) {
    struct statfs info;
    if (is_dry_run || statfs(path, &info) != 0 || (uint32_t)info.f_type != BTRFS_SUPER_MAGIC)
        return -1;
    return open_retrying(path, O_RDONLY | O_CLOEXEC);
}

Status disk_overwrite_in_place(const char *dir) {
    const int fd = open_on_btrfs(dir);
    int flags;
    if (fd < 0)
        return ERR_UNSUPPORTED;
    bool is_set = ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0;
    if (is_set && !(flags & FS_NOCOW_FL)) {
        flags = (flags & ~(FS_COMPR_FL | FS_NOCOMP_FL)) | FS_NOCOW_FL; /* they exclude each other */
        is_set = ioctl(fd, FS_IOC_SETFLAGS, &flags) == 0;
    }
    close_quietly(fd);
    return is_set ? OK : ERR_IO;
}

bool disk_copies_on_write(const char *path) {
    const int fd = open_on_btrfs(path);
    int flags;
    if (fd < 0)
        return false;
    const bool copies = ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && !(flags & FS_NOCOW_FL);
    close_quietly(fd);
    return copies;
}

void disk_refresh_free_bytes(const char *dir) {
    const int fd = open_on_btrfs(dir);
    if (fd < 0)
        return;
    (void)syncfs(fd); /* after a failure the space comes later */
    close_quietly(fd);
}

/* Names. */

Status disk_rename(const char *from, const char *to) {
    return is_dry_run || rename(from, to) == 0 ? OK : status_of_errno();
}

Status disk_remove(const char *path) {
    return is_dry_run || remove(path) == 0 ? OK : status_of_errno();
}

static Status make_dir(const char *path) {
    if (is_dry_run)
        return OK;
    if (mkdir(path, DIR_MODE) == 0) {
        file_owner_on_made(path);
        return sync_parent(path);
    }
    if (errno != EEXIST)
        return status_of_errno();
    struct stat info;
    if (stat(path, &info) == 0 && S_ISDIR(info.st_mode))
        return OK;
    errno = ENOTDIR;
    return ERR_IO;
}

Status disk_make_dirs(const char *path) {
    char *prefix = mem_copy(path, strlen(path));
    Status status = OK;
    for (char *at = prefix; *at && status == OK; at++) {
        if (*at != '/' || at == prefix)
            continue;
        *at = '\0';
        struct stat info; /* what is there need not be ours to make, as on a read-only root */
        if (stat(prefix, &info) != 0 || !S_ISDIR(info.st_mode))
            status = make_dir(prefix);
        *at = '/';
    }
    if (status == OK)
        status = make_dir(prefix);
    mem_free(prefix);
    return status;
}

Status disk_sync_dir(const char *path) {
    if (is_dry_run)
        return OK;
    int fd = open_retrying(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return status_of_errno();
    /* EINVAL: a file system that cannot sync directories, and has no need to. */
    Status status = fsync(fd) == 0 || errno == EINVAL ? OK : ERR_IO;
    close_quietly(fd);
    return status;
}

static bool is_directory(DIR *dir, const struct dirent *entry) {
    struct stat info;
    if (entry->d_type != DT_UNKNOWN && entry->d_type != DT_LNK)
        return entry->d_type == DT_DIR;
    return fstatat(dirfd(dir), entry->d_name, &info, 0) == 0 && S_ISDIR(info.st_mode);
}

Status disk_list(const char *path, void (*each)(void *cookie, const char *name, bool is_dir),
                 void *cookie) {
    DIR *dir = opendir(path);
    if (dir == NULL)
        return status_of_errno();
    struct dirent *entry;
    while (errno = 0, (entry = readdir(dir))) {
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            each(cookie, entry->d_name, is_directory(dir, entry));
    }
    int why = errno;
    (void)closedir(dir);
    errno = why;
    return why == 0 ? OK : ERR_IO;
}

Status disk_free_bytes(const char *path, uint64_t *out_free, uint64_t *out_total) {
    struct statvfs info;
    if (statvfs(path, &info) != 0)
        return status_of_errno();
    *out_free = (uint64_t)info.f_bavail * info.f_frsize;
    *out_total = (uint64_t)info.f_blocks * info.f_frsize;
    /* ramfs and some FUSE file systems report no size. They count as an empty terabyte, so that
     * only max_file or a failed write stops the store. */
    if (*out_total == 0)
        *out_free = *out_total = UINT64_C(1) << 40;
    return OK;
}

/* Locks belong to the open file, so that another open in this process is refused too. */
static Status take_lock(int fd) {
    struct flock whole = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    if (is_dry_run) /* a lock that cannot be seen may be there */
        return fcntl(fd, F_OFD_GETLK, &whole) == 0 && whole.l_type == F_UNLCK ? OK : ERR_BUSY;
    int failed = fcntl(fd, F_OFD_SETLK, &whole);
    if (failed && errno != EAGAIN && errno != EACCES) /* not supported here */
        failed = flock(fd, LOCK_EX | LOCK_NB);
    if (!failed)
        return OK;
    return errno == EAGAIN || errno == EACCES ? ERR_BUSY : ERR_IO;
}

Status disk_lock(const char *path, DiskFile **out_lock) {
    DiskFile *file;
    Status status = disk_open(path, DISK_READ | DISK_WRITE | DISK_CREATE, &file);
    if (status != OK)
        return status;
    status = take_lock(file->fd);
    if (status == OK)
        *out_lock = file;
    else
        disk_close(file);
    return status;
}

void disk_unlock(DiskFile *lock) {
    disk_close(lock);
}

/* Whole files. */

/* Grows as it reads: the size of pipes and of files in /proc is not known before. */
static Status read_to_end(int fd, size_t bytes_max, char **out_text, size_t *out_len) {
    char *text = NULL;
    size_t len = 0, cap = 0;
    for (;;) {
        if (len == cap) {
            cap = cap ? cap * 2 : 4096;
            text = mem_realloc(text, cap + 1);
        }
        ssize_t n = read(fd, text + len, cap - len);
        if (n < 0 && errno == EINTR)
            continue;
        if (n == 0) {
            text[len] = '\0';
            *out_text = text;
            *out_len = len;
            return OK;
        }
        if (n > 0)
            len += (size_t)n;
        if (n < 0 || len > bytes_max) {
            mem_free(text);
            return n < 0 ? report_read_error(fd, len) : ERR_FULL;
        }
    }
}

Status disk_read_file(const char *path, size_t bytes_max, char **out_text, size_t *out_len) {
    int fd = open_retrying(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return status_of_errno();
    Status status = read_to_end(fd, bytes_max, out_text, out_len);
    close_quietly(fd);
    return status;
}

static Status write_new_file(const char *path, Slice bytes, unsigned mode) {
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode);
    if (fd < 0)
        return status_of_errno();
    file_owner_on_made(path);
    DiskFile file = {.fd = fd};
    struct iovec part = {(char *)bytes.ptr, bytes.len};
    Status status = disk_write(&file, &part, 1, 0);
    if (status == OK && (fchmod(fd, mode) != 0 || fsync(fd) != 0))
        status = ERR_IO;
    close_quietly(fd);
    return status;
}

Status disk_write_file(const char *path, Slice bytes, unsigned mode) {
    if (is_dry_run)
        return OK;
    char temporary[PATH_MAX];
    int n = snprintf(temporary, sizeof temporary, "%s.%ld.tmp", path, (long)getpid());
    if (n < 0 || (size_t)n >= sizeof temporary) {
        errno = ENAMETOOLONG;
        return ERR_IO;
    }
    Status status = write_new_file(temporary, bytes, mode);
    if (status == OK)
        status = disk_rename(temporary, path);
    if (status != OK) {
        unlink_quietly(temporary);
        return status;
    }
    return sync_parent(path);
}
