/* Arrays of slices. */
#pragma once

#include "base/arena.h"
#include "base/slice.h"

/* Two lists are equal if they have the same slices in the same order. */
static inline bool slice_list_equal(const Slice *a, size_t a_count, const Slice *b,
                                    size_t b_count) {
    if (a_count != b_count)
        return false;
    for (size_t i = 0; i < a_count; i++)
        if (!slice_equal(a[i], b[i]))
            return false;
    return true;
}

/* The bytes that all of them begin with. */
static inline Slice slice_list_common_start(const Slice *list, size_t count) {
    Slice start = count ? list[0] : (Slice){0};
    for (size_t i = 1; i < count && start.len; i++) {
        size_t len = 0;
        while (len < start.len && len < list[i].len && start.ptr[len] == list[i].ptr[len])
            len++;
        start.len = len;
    }
    return start;
}

/* Copies the array and its texts into arena. Never NULL. */
static inline Slice *slice_list_copy(Arena *arena, const Slice *from, size_t count) {
    Slice *to = arena_alloc(arena, (count + 1) * sizeof *to);
    for (size_t i = 0; i < count; i++)
        to[i] = arena_copy(arena, from[i]);
    return to;
}
