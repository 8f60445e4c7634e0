/* Redis's collections as JSON. The same content always gives the same bytes. Text that is not UTF-8
 * becomes {"base64":"..."}. */
#pragma once

#include "base/buf.h"

/* All may reorder items. A hash has fields and values in turn, a sorted set members and scores. */
void redis_write_list(Buf *out, Slice *items, size_t count);
void redis_write_set(Buf *out, Slice *items, size_t count);
void redis_write_hash(Buf *out, Slice *items, size_t count);
void redis_write_sorted_set(Buf *out, Slice *items, size_t count);
