/* Copies a collection that the bucket keeps as a tree of pages. */
#pragma once

#include "admin/redis/copy_keys.h"

/* The batch has one large item. This reads it on both sides, and compares the elements. Unless the
 * copy only verifies, the bucket has the same elements afterwards.
 *
 * The item's source then has the value that the bucket keeps under the key, and its revision. So a
 * put of that item adds the copy's headers, as for any other key. */
Outcome copy_large_key(Copy *copy, Batch *batch);
