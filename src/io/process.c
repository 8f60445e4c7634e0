#include "io/process.h"

#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/sysinfo.h>
#include <time.h>
#include <unistd.h>

#include "base/arith.h"
#include "base/assert.h"
#include "base/mem.h"
#include "io/clock.h"
#include "io/group_limits.h"

/* Not by /proc/self/exe, which would rename the process: --signal finds it by its name. */
void process_restart(char **argv) {
    (void)fflush(NULL);
    (void)execv((const char *)getauxval(AT_EXECFN), argv);
}

int process_pid(void) {
    return (int)getpid();
}

bool process_is_root(void) {
    return geteuid() == 0;
}

typedef struct Resident {
    uint64_t bytes, file_bytes;
} Resident;

/* The file stays open, so that a process without free descriptors still knows its size. */
static Resident read_resident(void) {
    static _Atomic(int) statm = -1;
    const uint64_t page_bytes = (uint64_t)sysconf(_SC_PAGESIZE);
    char line[256], *at = line;

    if (statm < 0) {
        const int opened = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
        if (opened >= 0 && !atomic_compare_exchange_strong(&statm, &(int){-1}, opened))
            (void)close(opened);
    }
    const ssize_t len = pread(statm, line, sizeof line - 1, 0);
    line[len > 0 ? len : 0] = '\0';
    (void)strtoull(at, &at, 10);
    const uint64_t pages = strtoull(at, &at, 10);
    return (Resident){pages * page_bytes, strtoull(at, &at, 10) * page_bytes};
}

uint64_t process_rss_bytes(void) {
    return read_resident().bytes;
}

uint64_t process_anonymous_bytes(void) {
    const Resident resident = read_resident();
    return minus_or_zero(resident.bytes, resident.file_bytes);
}

static uint64_t ns_of(struct timeval time) {
    return (uint64_t)time.tv_sec * NS_PER_S + (uint64_t)time.tv_usec * NS_PER_US;
}

uint64_t process_cpu_ns(void) {
    struct rusage usage;
    if (getrusage(RUSAGE_SELF, &usage) != 0)
        return 0;
    return ns_of(usage.ru_utime) + ns_of(usage.ru_stime);
}

void process_trim_memory(void) {
    (void)malloc_trim(0);
}

static _Atomic(uint64_t) given_limit;

void process_set_memory_limit(uint64_t bytes) {
    given_limit = bytes;
}

uint64_t process_socket_bytes(void) {
    return group_socket_bytes("/proc/self/cgroup", "/sys/fs/cgroup");
}

uint64_t process_ram_bytes(void) {
    struct sysinfo info;
    uint64_t bytes = UINT64_MAX;
    if (sysinfo(&info) == 0)
        bytes = (uint64_t)info.totalram * info.mem_unit;
    bytes = least_nonzero(bytes, group_shown_memory_bytes("/proc/meminfo"));
    bytes = least_nonzero(bytes, group_memory_bytes("/proc/self/cgroup", "/sys/fs/cgroup"));
    return least_nonzero(bytes, given_limit);
}

/* The lower of ulimit -v and ulimit -d. Both count memory that was never touched. */
static uint64_t mapped_bytes_max(void) {
    uint64_t bytes = UINT64_MAX;
    struct rlimit limit;
    if (getrlimit(RLIMIT_AS, &limit) == 0 && limit.rlim_cur < bytes)
        bytes = limit.rlim_cur;
    if (getrlimit(RLIMIT_DATA, &limit) == 0 && limit.rlim_cur < bytes)
        bytes = limit.rlim_cur;
    return bytes;
}

uint64_t process_ulimit_bytes(void) {
    const uint64_t bytes = mapped_bytes_max();
    struct rlimit limit;
    return getrlimit(RLIMIT_RSS, &limit) == 0 ? least_nonzero(bytes, limit.rlim_cur) : bytes;
}

uint64_t process_heap_bytes_max(void) {
    return least_nonzero(process_ram_bytes(), process_ulimit_bytes());
}

static void limit_thread_stacks(size_t bytes_max) {
    pthread_attr_t defaults;
    size_t bytes;
    if (pthread_getattr_default_np(&defaults) != 0)
        return;
    if (pthread_attr_getstacksize(&defaults, &bytes) == 0 && bytes > bytes_max &&
        pthread_attr_setstacksize(&defaults, bytes_max) == 0)
        (void)pthread_setattr_default_np(&defaults);
    (void)pthread_attr_destroy(&defaults);
}

/* glibc gives each thread 8 MiB of stack, and a heap that reserves 64 MiB of addresses and stays
 * mapped at its largest size. A few dozen threads would use up a small limit that way. STACK_BYTES
 * is glibc's own default where ulimit -s names no size. */
__attribute__((constructor)) static void fit_threads_to_limits(void) {
    enum { GIB_BITS = 30, AMPLE_GIB = 64, STACK_BYTES = 2 * 1024 * 1024 };
    const uint64_t gib = mapped_bytes_max() >> GIB_BITS;
    if (gib >= AMPLE_GIB)
        return;
    (void)mallopt(M_ARENA_MAX, 1 + (int)gib);
    limit_thread_stacks(STACK_BYTES);
}

uint64_t process_raise_file_limit(void) {
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return 0;
    struct rlimit raised = {limit.rlim_max, limit.rlim_max};
    if (limit.rlim_cur < limit.rlim_max && setrlimit(RLIMIT_NOFILE, &raised) == 0)
        return raised.rlim_cur;
    return limit.rlim_cur;
}

void process_hostname(char *out, size_t size) {
    ASSERT(size > 0);
    if (gethostname(out, size) != 0 && errno != ENAMETOOLONG)
        (void)snprintf(out, size, "localhost");
    out[size - 1] = '\0';
}

void process_random(void *out, size_t len) {
    for (char *at = out; len > 0;) {
        ssize_t n = getrandom(at, len, 0);
        ASSERT(n > 0 || errno == EINTR);
        if (n > 0) {
            at += n;
            len -= (size_t)n;
        }
    }
}

Status process_signal(int pid, int number) {
    if (pid <= 0) /* would mean a whole group */
        return ERR_NOT_FOUND;
    if (kill((pid_t)pid, number) == 0)
        return OK;
    return errno == ESRCH ? ERR_NOT_FOUND : errno == EPERM ? ERR_DENIED : ERR_IO;
}

void process_local_time(int64_t unix_seconds, bool is_utc, LocalTime *out) {
    time_t seconds = (time_t)unix_seconds;
    struct tm parts = {0};
    if (is_utc)
        (void)gmtime_r(&seconds, &parts);
    else
        (void)localtime_r(&seconds, &parts);
    *out = (LocalTime){
        .year = parts.tm_year + 1900,
        .month = parts.tm_mon + 1,
        .day = parts.tm_mday,
        .hour = parts.tm_hour,
        .minute = parts.tm_min,
        .second = parts.tm_sec,
        .utc_offset_s = (int)parts.tm_gmtoff,
    };
}
