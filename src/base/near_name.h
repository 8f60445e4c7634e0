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
/* Appends `, did you mean "best"?`, with prefix before the name, or nothing. */
void near_name_write(const NearName *near, const char *prefix, Buf *out);
