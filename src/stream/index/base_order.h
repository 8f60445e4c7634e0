/* BaseOrder: the subjects of an index file in the order of subject_order.h.
 *
 * The file has them in the order of bytes. That differs only where subjects part at a dot and at a
 * character below it ("a-b", "a.b"), so one pass over the file finds the order. It costs no memory
 * where both are the same, else 4 bytes a subject. One thread at a time. */
#pragma once

#include "store/index_file/index_file.h"

typedef struct BaseOrder BaseOrder;

/* file must last while the order is used. */
BaseOrder *base_order_new(const IndexFile *file);
/* NULL-safe. */
void base_order_free(BaseOrder *order);
/* Passes up to max more subjects. True when it is complete. */
bool base_order_build(BaseOrder *order, size_t max);
bool base_order_is_built(const BaseOrder *order);

/* The order must be complete. The result is the rank of the first subject at text or behind it;
 * with is_after, behind it. */
uint32_t base_order_seek(const BaseOrder *order, Slice text, bool is_after);
/* The ordinal of the subject of that rank. False: there are not so many. */
bool base_order_at(const BaseOrder *order, uint32_t rank, uint32_t *out_ordinal);
