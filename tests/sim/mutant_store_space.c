#include <string.h>

#include "io/atomic_count.h"
#include "space_mutants.h"

static void set_count(AtomicCount *count, const char *name, uint64_t value) {
    if (space_mutation != KEEP_HEADROOM || !strstr(name, "headroom") ||
        value != atomic_count_get(count) / 2)
        atomic_count_set(count, value);
}

#define atomic_count_set(count, value) set_count(count, #count, value)
#include "journal/store_space.c"
