/* Sorting: qsort that knows the size of an item, and takes NULL for no items. */
#pragma once

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

static inline void sort_items(void *items, size_t count, size_t size,
                              int (*compare)(const void *a, const void *b)) {
    if (count > 1)
        qsort(items, count, size, compare);
}

#define sort_array(items, count, compare)                                                          \
    sort_items(items, count, sizeof(typeof(*(items))), compare)
#define sort_vec(vec, compare) sort_array((vec)->at, (vec)->len, compare)

/* The order is ascending. */
static inline int compare_u64(const void *a, const void *b) {
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

/* The order is ascending. */
static inline int compare_u32(const void *a, const void *b) {
    const uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

/* The items are pointers to char. */
static inline int compare_text(const void *a, const void *b) {
    return strcmp(*(char *const *)a, *(char *const *)b);
}
