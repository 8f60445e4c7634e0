/* DescriptionOrder: the sequences of a bucket's descriptions, ordered by the objects' names and
 * then by sequence. It takes about 12 bytes for each.
 *
 * It keeps no names but the lower bound of each block, and asks its owner for the others. A block
 * is sorted only when it is read or split. Nobody has to report a removed message: the order
 * forgets a sequence when it finds it gone. */
#pragma once

#include "base/buf.h"
#include "base/vec.h"

typedef struct DescriptionOrder DescriptionOrder;

/* Zeroed but for name_of, it is empty. */
struct DescriptionOrder {
    /* Appends the name, which never changes, unless out_name is NULL. False: seq is gone. Before it
     * appends, it may abandon the caller (index_try.h). */
    bool (*name_of)(DescriptionOrder *order, uint64_t seq, Buf *out_name);
    /* Private. */
    VEC(struct DescriptionBlock *) blocks; /* none is empty */
    size_t sweep_at;
};

void description_order_done(DescriptionOrder *order);
/* O(log n) comparisons; on average name_of is asked about two or three others. */
void description_order_add(DescriptionOrder *order, Slice name, uint64_t seq);

/* Good until the order changes by other means than this cursor. */
typedef struct DescriptionCursor {
    size_t block, at;
} DescriptionCursor;

/* The first one at or behind (name, seq). */
DescriptionCursor description_order_seek(DescriptionOrder *order, Slice name, uint64_t seq);
/* The sequence under the cursor, which may be gone; 0 at the end. */
uint64_t description_order_at(DescriptionOrder *order, DescriptionCursor *cursor);
/* Both follow description_order_at, and move the cursor to the next one. */
static inline void description_cursor_advance(DescriptionCursor *cursor) {
    cursor->at++;
}
void description_order_remove(DescriptionOrder *order, DescriptionCursor *cursor);
