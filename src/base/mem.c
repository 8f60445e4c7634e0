#include "base/mem.h"

#include <malloc.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem_count.h"

/* Buffers of large payloads come and go all the time: each would be taken from the system, page by
 * page, and given back. */
enum { KEPT_BYTES = 4 * 1024 * 1024, OWN_PAGES_BYTES = 2 * 1024 * 1024 };

__attribute__((constructor)) static void keep_free_memory(void) {
    (void)mallopt(M_TRIM_THRESHOLD, KEPT_BYTES);
    (void)mallopt(M_MMAP_THRESHOLD, OWN_PAGES_BYTES);
}

enum { LARGE_BYTES = 128 * 1024 };
static thread_local uint64_t large_blocks;

static void count_block(size_t size) {
    large_blocks += size >= LARGE_BYTES;
}

uint64_t mem_large_blocks(void) {
    return large_blocks;
}

static thread_local bool maps_large_blocks;

void mem_map_large_blocks(void) {
    maps_large_blocks = true;
}

static bool is_to_be_mapped(size_t size) {
    return size >= LARGE_BYTES && size < OWN_PAGES_BYTES && maps_large_blocks;
}

/* A block that glibc has given pages of its own keeps them when it shrinks. */
static void *map_block(void *ptr, size_t size) {
    void *mapped = realloc(ptr, OWN_PAGES_BYTES);
    void *shrunk = mapped ? realloc(mapped, size) : NULL;
    return shrunk ? shrunk : mapped;
}

/* glibc grows the heap of a thread by what one allocation lacks: a system call for each page. A
 * large block that is freed at once grows it for many, and costs no memory until it is used. */
static void grow_ahead(size_t size) {
#ifdef __SANITIZE_ADDRESS__
    (void)size;
#else
    enum { AHEAD_BYTES = 512 * 1024 };
    static thread_local size_t taken;
    if (size > AHEAD_BYTES / 8 || (taken += size) < AHEAD_BYTES / 2)
        return;
    taken = 0;
    void *block = malloc(AHEAD_BYTES);
    __asm__("" : : "r"(block) : "memory"); /* the compiler would drop both calls */
    free(block);
#endif
}

void *mem_alloc(size_t size) {
    void *ptr = mem_try_alloc(size);
    ASSERT(ptr != NULL);
    return ptr;
}

void *mem_zalloc(size_t size) {
    if (is_to_be_mapped(size))
        return memset(mem_alloc(size), 0, size);
    count_block(size);
    grow_ahead(size);
    void *ptr = calloc(1, size ? size : 1);
    ASSERT(ptr != NULL);
    return ptr;
}

void *mem_realloc(void *ptr, size_t size) {
    void *grown = mem_try_realloc(ptr, size);
    ASSERT(grown != NULL);
    return grown;
}

void *mem_try_alloc(size_t size) {
    count_block(size);
    grow_ahead(size);
    return is_to_be_mapped(size) ? map_block(NULL, size) : malloc(size ? size : 1);
}

void *mem_try_realloc(void *ptr, size_t size) {
    count_block(size);
    return is_to_be_mapped(size) ? map_block(ptr, size) : realloc(ptr, size ? size : 1);
}

char *mem_copy(const void *bytes, size_t len) {
    char *copy = mem_alloc(len + 1);
    if (len)
        memcpy(copy, bytes, len);
    copy[len] = '\0';
    return copy;
}

void mem_free(void *ptr) {
    free(ptr);
}
