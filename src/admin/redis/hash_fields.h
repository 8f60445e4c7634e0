/* Compares hashes in their form as JSON (proto/redis/collection_json.h). */
#pragma once

#include "base/slice.h"

/* Both are hashes with the same fields and values, in any order. */
bool hash_fields_are_same(Slice a, Slice b);
