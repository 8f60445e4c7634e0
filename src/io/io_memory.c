#include "io/io_memory.h"

#include <stdint.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/assert.h"
#include "io/atomic_count.h"

static AtomicCount mapped_bytes;

static size_t align_of(size_t bytes) {
    return bytes >= IO_MEMORY_HUGE_BYTES ? IO_MEMORY_HUGE_BYTES : (size_t)getpagesize();
}

static size_t round_up(size_t bytes) {
    size_t align = align_of(bytes);
    return (bytes + align - 1) & ~(align - 1);
}

static void unmap(char *at, size_t bytes) {
    if (bytes == 0)
        return;
    int failed = munmap(at, bytes);
    ASSERT(failed == 0);
}

char *io_memory_new(size_t bytes) {
    size_t align = align_of(bytes), len = round_up(bytes), more = align - (size_t)getpagesize();
    ASSERT(bytes > 0);
    char *mapped =
        mmap(NULL, len + more, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    ASSERT(mapped != MAP_FAILED);
    size_t before = -(uintptr_t)mapped & (align - 1);
    char *pages = mapped + before;
    unmap(mapped, before);
    unmap(pages + len, more - before);
    (void)atomic_count_add(&mapped_bytes, len);
    if (align == IO_MEMORY_HUGE_BYTES)
        (void)madvise(pages, len, MADV_HUGEPAGE); /* a wish */
    return pages;
}

void io_memory_free(char *pages, size_t bytes) {
    if (pages == NULL)
        return;
    unmap(pages, round_up(bytes));
    (void)atomic_count_sub(&mapped_bytes, round_up(bytes));
}

size_t io_memory_bytes(void) {
    return atomic_count_get(&mapped_bytes);
}

char *io_memory_prefer_huge(char *memory, size_t len) {
    char *pages = memory + (-(uintptr_t)memory & (IO_MEMORY_HUGE_BYTES - 1));
    (void)madvise(pages, len, MADV_HUGEPAGE); /* a wish */
    return pages;
}
