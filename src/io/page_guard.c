#include "io/page_guard.h"

#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/log.h"
#include "base/mem.h"
#include "io/atomic_count.h"
#include "io/disk.h"
#include "io/file_lease.h"

enum {
    PAGES_PER_SUM = 64,
    SUMS_MIN = 16, /* so many pages in a row may fail */
};

struct PageGuard {
    PageGuard *next; /* of those that watch */
    char *path;
    size_t page_bytes; /* the kernel's: it maps and loses whole pages */
    uint64_t bytes, page_count, sum_count;
    char *sums; /* page i belongs to sum i % sum_count */
    const char *mapped;
    int lease; /* -1: none */
    AtomicCount repaired;
};

/* Also taken by the handler of the signal: nobody who has it touches mapped files. */
static atomic_flag is_taken = ATOMIC_FLAG_INIT;
static PageGuard *watching;
static void (*on_copied)(void *cookie);
static void *on_copied_cookie;

static void on_lease_break(void);

static void take(void) {
    while (atomic_flag_test_and_set_explicit(&is_taken, memory_order_acquire))
        (void)sched_yield();
}

static void give(void) {
    atomic_flag_clear_explicit(&is_taken, memory_order_release);
}

PageGuard *page_guard_new(const char *path, uint64_t bytes) {
    PageGuard *guard = mem_zalloc(sizeof *guard);
    guard->path = mem_copy(path, strlen(path));
    guard->lease = file_lease_open(path, on_lease_break);
    guard->bytes = bytes;
    guard->page_bytes = (size_t)getpagesize();
    guard->page_count = (bytes + guard->page_bytes - 1) / guard->page_bytes;
    guard->sum_count = (guard->page_count + PAGES_PER_SUM - 1) / PAGES_PER_SUM;
    if (guard->sum_count < SUMS_MIN)
        guard->sum_count = guard->page_count < SUMS_MIN ? guard->page_count : SUMS_MIN;
    guard->sums = mem_zalloc(guard->sum_count * guard->page_bytes);
    return guard;
}

static void add_to(char *sum, const char *bytes, size_t len) {
    for (size_t i = 0; i < len; i++)
        sum[i] = (char)(sum[i] ^ bytes[i]);
}

void page_guard_add(PageGuard *guard, const void *bytes, size_t len, uint64_t at) {
    const char *from = bytes;
    while (len) {
        size_t skip = (size_t)(at % guard->page_bytes),
               n = guard->page_bytes - skip < len ? guard->page_bytes - skip : len;
        add_to(guard->sums + at / guard->page_bytes % guard->sum_count * guard->page_bytes + skip,
               from, n);
        from += n;
        at += n;
        len -= n;
    }
}

/* ---- in the handler: calls of the system alone ---- */

static size_t bytes_of(const PageGuard *guard, uint64_t page) {
    uint64_t left = guard->bytes - page * guard->page_bytes;
    return left < guard->page_bytes ? (size_t)left : guard->page_bytes;
}

static bool add_from_file(char *sum, int fd, uint64_t at, size_t len) {
    static char piece[4096]; /* of whoever has taken the lock */
    for (size_t done = 0; done < len; done += sizeof piece) {
        size_t n = len - done < sizeof piece ? len - done : sizeof piece;
        if (pread(fd, piece, n, (off_t)(at + done)) != (ssize_t)n)
            return false;
        add_to(sum + done, piece, n);
    }
    return true;
}

static bool make_again(const PageGuard *guard, uint64_t lost, char *to) {
    int fd = open(guard->path, O_RDONLY | O_CLOEXEC);
    bool is_made = fd >= 0;
    memcpy(to, guard->sums + lost % guard->sum_count * guard->page_bytes, guard->page_bytes);
    for (uint64_t page = lost % guard->sum_count; page < guard->page_count && is_made;
         page += guard->sum_count) {
        if (page != lost)
            is_made = add_from_file(to, fd, page * guard->page_bytes, bytes_of(guard, page));
    }
    if (fd >= 0)
        (void)close(fd);
    return is_made;
}

/* The pages take the place of the mapped ones at once: other threads may be reading there. */
static bool replace(PageGuard *guard, uint64_t first, char *pages, size_t len) {
    void *address = (void *)(uintptr_t)(guard->mapped + first * guard->page_bytes);
    if (mprotect(pages, len, PROT_READ) != 0 ||
        mremap(pages, len, len, MREMAP_MAYMOVE | MREMAP_FIXED, address) == MAP_FAILED)
        return false;
    (void)atomic_count_add(&guard->repaired, 1);
    return true;
}

static bool repair(PageGuard *guard, const char *at) {
    uint64_t lost = (uint64_t)(at - guard->mapped) / guard->page_bytes;
    char *page =
        mmap(NULL, guard->page_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (page == MAP_FAILED)
        return false;
    if (make_again(guard, lost, page) && replace(guard, lost, page, guard->page_bytes))
        return true;
    (void)munmap(page, guard->page_bytes);
    return false;
}

static void tell_lost(const PageGuard *guard) {
    static const char text[] = "mapped file cannot be read, the server ends: ";
    const struct iovec parts[] = {{(void *)(uintptr_t)text, sizeof text - 1},
                                  {guard->path, strlen(guard->path)},
                                  {(void *)(uintptr_t) "\n", 1}};
    (void)!writev(STDERR_FILENO, parts, 3);
}

static void on_bus_error(int number, siginfo_t *info, void *context) {
    (void)context;
    const char *at = info->si_addr;
    bool is_repaired = false;
    take();
    for (PageGuard *guard = watching; guard && !is_repaired; guard = guard->next)
        if (at >= guard->mapped && at < guard->mapped + guard->page_count * guard->page_bytes) {
            is_repaired = repair(guard, at);
            if (!is_repaired)
                tell_lost(guard);
        }
    give();
    if (!is_repaired)
        (void)signal(number, SIG_DFL); /* it happens again, and ends the process */
}

/* ---- when a writer waits for the lease ---- */

/* False: the file is not what it was. That happens when the process stood still for so long that
 * the writer went on. Uses up the sums. */
static bool read_all(PageGuard *guard, char *to) {
    for (uint64_t page = 0; page < guard->page_count; page++) {
        size_t len = bytes_of(guard, page);
        if (pread(guard->lease, to + page * guard->page_bytes, len,
                  (off_t)(page * guard->page_bytes)) != (ssize_t)len &&
            !make_again(guard, page, to + page * guard->page_bytes))
            return false;
    }
    page_guard_add(guard, to, guard->bytes, 0);
    for (size_t i = 0; i < guard->sum_count * guard->page_bytes; i++)
        if (guard->sums[i])
            return false;
    return true;
}

static void copy_if_lease_is_broken(PageGuard *guard) {
    if (guard->lease < 0 || !file_lease_is_broken(guard->lease))
        return;
    size_t len = guard->page_count * guard->page_bytes;
    char *copy = mmap(NULL, len, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (copy == MAP_FAILED || !read_all(guard, copy) || !replace(guard, 0, copy, len)) {
        LOG_AT(LOG_FATAL, "mapped file is written to and cannot be copied: the server ends",
               "path=%s", guard->path);
        _exit(1);
    }
    LOG_WARNING("mapped file is opened for writing: a copy in memory replaces it", "path=%s",
                guard->path);
    file_lease_close(guard->lease);
    guard->lease = -1;
    if (on_copied)
        on_copied(on_copied_cookie);
}

static void on_lease_break(void) {
    take();
    for (PageGuard *guard = watching; guard; guard = guard->next)
        copy_if_lease_is_broken(guard);
    give();
}

void page_guard_on_copied(void (*told)(void *cookie), void *cookie) {
    take();
    on_copied = told;
    on_copied_cookie = cookie;
    give();
}

/* ---- watching ---- */

static void set_handler(void) {
    struct sigaction action = {.sa_sigaction = on_bus_error, .sa_flags = SA_SIGINFO};
    (void)sigemptyset(&action.sa_mask);
    (void)sigaction(SIGBUS, &action, NULL);
}

/* Once: the cause mostly holds for all files. Nobody can change a file that is gone. */
static void warn_without_lease(const PageGuard *guard) {
    static atomic_flag has_warned = ATOMIC_FLAG_INIT;
    if (guard->lease < 0 && access(guard->path, F_OK) == 0 &&
        !atomic_flag_test_and_set(&has_warned))
        LOG_WARNING("index file has no lease", "path=%s: %s", guard->path,
                    "a process that writes to it makes the server answer wrongly; further such "
                    "files are not logged");
}

void page_guard_watch(PageGuard *guard, const void *mapped) {
    warn_without_lease(guard);
    take();
    guard->mapped = mapped;
    guard->next = watching;
    watching = guard;
    set_handler();
    copy_if_lease_is_broken(guard); /* on_lease_break did not see this guard so far */
    give();
}

bool page_guard_has_repaired(const PageGuard *guard) {
    return atomic_count_get(&guard->repaired) != 0;
}

void page_guard_forget(PageGuard *guard) {
    take();
    if (guard->mapped && !page_guard_has_repaired(guard))
        disk_map_forget(guard->mapped, guard->bytes);
    give();
}

void page_guard_free(PageGuard *guard) {
    if (!guard)
        return;
    take();
    for (PageGuard **at = &watching; *at; at = &(*at)->next)
        if (*at == guard) {
            *at = guard->next;
            break;
        }
    give();
    file_lease_close(guard->lease);
    mem_free(guard->sums);
    mem_free(guard->path);
    mem_free(guard);
}
