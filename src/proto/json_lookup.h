/* Finds one member in JSON text, without a schema. */
#pragma once

#include "proto/json.h"

/* The value as written; empty: there is no such member. object: as for json_next_member. */
static inline Slice json_member(Slice object, Slice wanted) {
    Slice name, value;

    for (size_t at = 0; json_next_member(object, &at, &name, &value);)
        if (slice_equal(name, wanted))
            return value;
    return (Slice){0};
}
