#include "io/page_guard.h"

#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/mem.h"
#include "io/atomic_count.h"

enum {
    PAGE = 4096,
    PAGES_PER_SUM = 64,
    SUMS_MIN = 16, /* so many pages in a row may fail */
};

struct PageGuard {
    PageGuard *next; /* of those that watch */
    char *path;
    uint64_t bytes, page_count, sum_count;
    char *sums; /* page i belongs to sum i % sum_count */
    const char *mapped;
    AtomicCount repaired;
};

/* Also taken by the handler of the signal: nobody who has it touches mapped files. */
static atomic_flag is_taken = ATOMIC_FLAG_INIT;
static PageGuard *watching;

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
    guard->bytes = bytes;
    guard->page_count = (bytes + PAGE - 1) / PAGE;
    guard->sum_count = (guard->page_count + PAGES_PER_SUM - 1) / PAGES_PER_SUM;
    if (guard->sum_count < SUMS_MIN)
        guard->sum_count = SUMS_MIN;
    guard->sums = mem_zalloc(guard->sum_count * PAGE);
    return guard;
}

static void add_to(char *sum, const char *bytes, size_t len) {
    for (size_t i = 0; i < len; i++)
        sum[i] = (char)(sum[i] ^ bytes[i]);
}

void page_guard_add(PageGuard *guard, const void *bytes, size_t len, uint64_t at) {
    const char *from = bytes;
    while (len) {
        size_t skip = (size_t)(at % PAGE), n = PAGE - skip < len ? PAGE - skip : len;
        add_to(guard->sums + at / PAGE % guard->sum_count * PAGE + skip, from, n);
        from += n;
        at += n;
        len -= n;
    }
}

/* ---- in the handler: calls of the system alone ---- */

static size_t bytes_of(const PageGuard *guard, uint64_t page) {
    uint64_t left = guard->bytes - page * PAGE;
    return left < PAGE ? (size_t)left : PAGE;
}

static bool make_again(const PageGuard *guard, uint64_t lost, char *to) {
    static char other[PAGE]; /* of whoever has taken the lock */
    int fd = open(guard->path, O_RDONLY | O_CLOEXEC);
    bool is_made = fd >= 0;
    memcpy(to, guard->sums + lost % guard->sum_count * PAGE, PAGE);
    for (uint64_t page = lost % guard->sum_count; page < guard->page_count && is_made;
         page += guard->sum_count) {
        size_t len = bytes_of(guard, page);
        if (page == lost)
            continue;
        is_made = pread(fd, other, len, (off_t)(page * PAGE)) == (ssize_t)len;
        add_to(to, other, len);
    }
    if (fd >= 0)
        (void)close(fd);
    return is_made;
}

/* It takes the place of the lost one at once: others may be reading beside it. */
static bool repair(PageGuard *guard, const char *at) {
    uint64_t lost = (uint64_t)(at - guard->mapped) / PAGE;
    char *page = mmap(NULL, PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (page == MAP_FAILED)
        return false;
    void *address = (void *)(uintptr_t)(guard->mapped + lost * PAGE);
    if (make_again(guard, lost, page) && mprotect(page, PAGE, PROT_READ) == 0 &&
        mremap(page, PAGE, PAGE, MREMAP_MAYMOVE | MREMAP_FIXED, address) != MAP_FAILED) {
        (void)atomic_count_add(&guard->repaired, 1);
        return true;
    }
    (void)munmap(page, PAGE);
    return false;
}

static void on_bus_error(int number, siginfo_t *info, void *context) {
    (void)context;
    const char *at = info->si_addr;
    bool is_repaired = false;
    take();
    for (PageGuard *guard = watching; guard && !is_repaired; guard = guard->next)
        if (at >= guard->mapped && at < guard->mapped + guard->page_count * PAGE)
            is_repaired = repair(guard, at);
    give();
    if (!is_repaired)
        (void)signal(number, SIG_DFL); /* it happens again, and ends the process */
}

/* ---- watching ---- */

static void set_handler(void) {
    struct sigaction action = {.sa_sigaction = on_bus_error, .sa_flags = SA_SIGINFO};
    (void)sigemptyset(&action.sa_mask);
    (void)sigaction(SIGBUS, &action, NULL);
}

void page_guard_watch(PageGuard *guard, const void *mapped) {
    guard->mapped = mapped;
    take();
    guard->next = watching;
    watching = guard;
    set_handler();
    give();
}

bool page_guard_has_repaired(const PageGuard *guard) {
    return atomic_count_get(&guard->repaired) != 0;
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
    mem_free(guard->sums);
    mem_free(guard->path);
    mem_free(guard);
}
