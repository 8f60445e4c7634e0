/* Sorts the subjects that come into a new index file. */
#include <stdlib.h>

#include "base/mem.h"
#include "store/index_file/index_file_merge.h"

enum { RADIX_BITS = 11, RADIX_DIGITS = 1 << RADIX_BITS };

typedef struct SortKey {
    uint64_t prefix; /* the 8 bytes behind what all begin with */
    uint32_t name;
} SortKey;

static Slice text_of(const IndexInput *in, uint32_t name) {
    return in->text(in->cookie, name);
}

static bool are_sorted(const IndexInput *in) {
    for (uint32_t i = 1; i < in->name_count; i++)
        if (slice_compare(text_of(in, i - 1), text_of(in, i)) >= 0)
            return false;
    return true;
}

static void fill_keys(const IndexInput *in, SortKey *keys) {
    Slice first = in->name_count ? text_of(in, 0) : (Slice){0};
    size_t same = first.len;
    for (uint32_t i = 1; i < in->name_count; i++) {
        Slice text = text_of(in, i);
        size_t n = 0;
        while (n < same && n < text.len && text.ptr[n] == first.ptr[n])
            n++;
        same = n;
    }
    for (uint32_t i = 0; i < in->name_count; i++) {
        Slice text = text_of(in, i);
        uint64_t prefix = 0;
        for (size_t n = 0; n < 8; n++)
            prefix = prefix << 8 | (same + n < text.len ? (uint8_t)text.ptr[same + n] : 0);
        keys[i] = (SortKey){prefix, i};
    }
}

/* By prefix. Both have room for all; returns the one in which they end. */
static SortKey *radix_sort(SortKey *from, SortKey *to, size_t len) {
    uint64_t varies = 0;
    for (size_t i = 1; i < len; i++)
        varies |= from[i].prefix ^ from[0].prefix;
    for (unsigned shift = 0; shift < 64; shift += RADIX_BITS) {
        if (!(varies >> shift & (RADIX_DIGITS - 1)))
            continue;
        size_t starts[RADIX_DIGITS] = {0}, sum = 0;
        for (size_t i = 0; i < len; i++)
            starts[from[i].prefix >> shift & (RADIX_DIGITS - 1)]++;
        for (size_t d = 0; d < RADIX_DIGITS; d++) {
            size_t n = starts[d];
            starts[d] = sum;
            sum += n;
        }
        for (size_t i = 0; i < len; i++)
            to[starts[from[i].prefix >> shift & (RADIX_DIGITS - 1)]++] = from[i];
        SortKey *other = from;
        from = to;
        to = other;
    }
    return from;
}

static int by_text(const void *a, const void *b, void *cookie) {
    const IndexInput *in = cookie;
    return slice_compare(text_of(in, ((const SortKey *)a)->name),
                         text_of(in, ((const SortKey *)b)->name));
}

uint32_t *index_sort_names(const IndexInput *in) {
    size_t len = in->name_count;
    uint32_t *names = mem_alloc((len + 1) * sizeof *names);
    if (are_sorted(in)) {
        for (uint32_t i = 0; i < len; i++)
            names[i] = i;
        return names;
    }
    SortKey *keys = mem_alloc((len + 1) * sizeof *keys),
            *spare = mem_alloc((len + 1) * sizeof *keys);
    fill_keys(in, keys);
    SortKey *sorted = radix_sort(keys, spare, len);
    for (size_t i = 0, end; i < len; i = end) {
        for (end = i + 1; end < len && sorted[end].prefix == sorted[i].prefix;)
            end++;
        if (end - i > 1)
            qsort_r(sorted + i, end - i, sizeof *sorted, by_text, (void *)(uintptr_t)in);
    }
    for (size_t i = 0; i < len; i++)
        names[i] = sorted[i].name;
    mem_free(keys);
    mem_free(spare);
    return names;
}
