#include "bus/denials.h"

#include <stdint.h>
#include <string.h>

#include "base/bytes.h"
#include "proto/subject.h"

/* The bytes of the Shared: count, the lengths, then subject and queue of each. */
typedef struct Lengths {
    uint32_t subject, queue;
    uint32_t fixed; /* bytes that each subject it covers begins with */
} Lengths;

typedef struct Packed {
    uint32_t count, is_of_shadow;
    Lengths lengths[];
} Packed;

/* What stands in front of the first wildcard, if there is one. */
static uint32_t fixed_of(Slice subject) {
    size_t fixed = 0;
    Slice rest = subject, token;
    while (slice_cut(&rest, '.', &token) && !slice_equal(token, LIT("*")) &&
           !(rest.ptr == NULL && slice_equal(token, LIT(">"))))
        fixed += token.len + 1;
    return (uint32_t)(fixed < subject.len ? fixed : subject.len);
}

Shared *denials_new(const Denial *at, size_t count) {
    size_t size = sizeof(Packed) + count * sizeof(Lengths);
    for (size_t i = 0; i < count; i++)
        size += at[i].subject.len + at[i].queue.len;
    Shared *denials = shared_new(size);
    Packed *packed = (void *)shared_bytes(denials);
    packed->count = (uint32_t)count;
    packed->is_of_shadow = false;
    char *to = (char *)&packed->lengths[count];
    for (size_t i = 0; i < count; i++) {
        packed->lengths[i] = (Lengths){(uint32_t)at[i].subject.len, (uint32_t)at[i].queue.len,
                                       fixed_of(at[i].subject)};
        to = bytes_put(bytes_put(to, at[i].subject), at[i].queue);
    }
    return denials;
}

Shared *denials_new_for_shadow(const Denial *at, size_t count) {
    Shared *denials = denials_new(at, count);
    ((Packed *)(void *)shared_bytes(denials))->is_of_shadow = true;
    return denials;
}

bool denials_are_of_shadow(Shared *denials) {
    return ((const Packed *)(const void *)shared_bytes(denials))->is_of_shadow;
}

static inline Denial cut(const char **text, Lengths lengths) {
    Denial denial = {slice_from(*text, lengths.subject),
                     slice_from(*text + lengths.subject, lengths.queue)};
    *text += lengths.subject + lengths.queue;
    return denial;
}

void denials_each(Shared *denials, void (*each)(void *cookie, Denial denial), void *cookie) {
    const Packed *packed = (const void *)shared_bytes(denials);
    const char *text = (const char *)&packed->lengths[packed->count];
    for (size_t i = 0; i < packed->count; i++)
        each(cookie, cut(&text, packed->lengths[i]));
}

static inline bool speaks_of(const Denial *denial, Slice queue) {
    return denial->queue.len == 0 || (queue.len && subject_matches(denial->queue, queue));
}

/* Texts that begin alike mostly end otherwise. */
static inline bool differs(const char *a, const char *b, size_t len) {
    uint64_t x, y;
    if (len >= sizeof x) {
        memcpy(&x, a + len - sizeof x, sizeof x);
        memcpy(&y, b + len - sizeof y, sizeof y);
        if (x != y)
            return true;
    }
    return memcmp(a, b, len) != 0;
}

bool denials_cover(Shared *denials, Slice subject, Slice queue) {
    const Packed *packed = (const void *)shared_bytes(denials);
    const char *text = (const char *)&packed->lengths[packed->count];
    for (size_t i = 0; i < packed->count; i++) {
        Denial denial = cut(&text, packed->lengths[i]);
        size_t fixed = packed->lengths[i].fixed;
        if (subject.len < fixed || differs(subject.ptr, denial.subject.ptr, fixed))
            continue;
        if (speaks_of(&denial, queue) && subject_matches(denial.subject, subject))
            return true;
    }
    return false;
}

bool denials_touch(Shared *denials, Slice pattern, Slice queue) {
    const Packed *packed = (const void *)shared_bytes(denials);
    const char *text = (const char *)&packed->lengths[packed->count];
    for (size_t i = 0; i < packed->count; i++) {
        Denial denial = cut(&text, packed->lengths[i]);
        if (speaks_of(&denial, queue) && subject_overlaps(denial.subject, pattern))
            return true;
    }
    return false;
}

bool denials_equal(Shared *a, Shared *b) {
    if (a == NULL || b == NULL || a == b)
        return a == b;
    return slice_equal(slice_from(shared_bytes(a), shared_len(a)),
                       slice_from(shared_bytes(b), shared_len(b)));
}
