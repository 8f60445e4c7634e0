/* Whether a client's value is what its header HW-Type says, so that the Redis port can read it. */
#pragma once

#include "base/slice.h"

#define REDIS_TYPE_HEADER LIT("HW-Type")
#define REDIS_TREE_HEADER LIT("HW-Tree")

/* Says why the put of a key is refused, or returns NULL. A marker passes.
 * Parses the whole payload of a collection. */
const char *typed_value_find_fault(Slice headers, Slice payload);
