/* For LD_PRELOAD: each sync, and each read or write that reaches the disk, takes DISK_DELAY_US
 * longer. Page faults and io_uring are not delayed. */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

static useconds_t delay_us;

__attribute__((constructor)) static void read_delay(void) {
    const char *text = getenv("DISK_DELAY_US");
    delay_us = text ? (useconds_t)strtoul(text, NULL, 10) : 0;
}

static long delayed(long result) {
    if (result >= 0)
        (void)usleep(delay_us);
    return result;
}

static long blocks_read(void) {
    struct rusage usage;
    return getrusage(RUSAGE_THREAD, &usage) == 0 ? usage.ru_inblock : 0;
}

ssize_t pread64(int fd, void *buf, size_t nbytes, off64_t offset) {
    const long before = blocks_read(), result = syscall(SYS_pread64, fd, buf, nbytes, offset);
    return blocks_read() > before ? delayed(result) : result;
}

ssize_t pwritev64v2(int fd, const struct iovec *iodev, int count, off64_t offset, int flags) {
    const long result = syscall(SYS_pwritev2, fd, iodev, count, offset, 0L, flags);
    return flags & RWF_DSYNC || fcntl(fd, F_GETFL) & O_DIRECT ? delayed(result) : result;
}

ssize_t pwritev64(int fd, const struct iovec *iovec, int count, off64_t offset) {
    return pwritev64v2(fd, iovec, count, offset, 0);
}

int fsync(int fd) {
    return (int)delayed(syscall(SYS_fsync, fd));
}

int fdatasync(int fildes) {
    return (int)delayed(syscall(SYS_fdatasync, fildes));
}

int sync_file_range(int fd, off64_t offset, off64_t count, unsigned flags) {
    return (int)delayed(syscall(SYS_sync_file_range, fd, offset, count, flags));
}
