/* NearName: the known name that a mistyped one was probably meant to be. */
#pragma once

#include "base/buf.h"
#include "base/slice.h"

typedef struct NearName {
    Slice typed;
    Slice best;        /* empty: nothing is near */
    unsigned distance; /* of best */
} NearName;

static inline NearName near_name_of(Slice typed) {
    return (NearName){.typed = typed};
}
/* name lives on. Case, "_" and "-" make no difference. */
void near_name_try(NearName *near, Slice name);
/* best is near enough to refuse a name that would otherwise be accepted. */
static inline bool near_name_is_typo(const NearName *near) {
    return near->best.len > 0 && (near->distance <= 1 || near->distance * 4 <= near->typed.len);
}
/* Whether typed is one of words, which have blanks between them. Case, "_" and "-" make no
 * difference, and a "*" at the end of a word stands for any rest. */
bool near_name_is_among(Slice typed, const char *words);
/* Appends `, did you mean "best"?`, with prefix before the name, or nothing. */
void near_name_write(const NearName *near, const char *prefix, Buf *out);
