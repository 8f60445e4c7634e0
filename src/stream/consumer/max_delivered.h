/* MaxDeliveredSet: the messages that a consumer has delivered as often as allowed and that nobody
 * has acknowledged, in order of their stream sequences. They are still needed, but not pending.
 *
 * Nothing limits their number, so a removal leaves a hole. The holes go when they are the most. */
#pragma once

#include <stdint.h>

#include "base/vec.h"

typedef struct MaxDelivered {
    uint64_t sseq, dseq;
    bool is_hole; /* private */
} MaxDelivered;

/* Zero-initialised is empty. A pointer to an entry is good until the next change. */
typedef struct MaxDeliveredSet {
    VEC(MaxDelivered) slots; /* private */
    size_t first;            /* private: all slots before it are holes */
    size_t len;              /* without holes */
} MaxDeliveredSet;

void max_delivered_done(MaxDeliveredSet *set);

/* sseq is not in it. O(log n + entries with a higher sequence). */
void max_delivered_add(MaxDeliveredSet *set, uint64_t sseq, uint64_t dseq);
/* Amortised O(1). */
void max_delivered_remove(MaxDeliveredSet *set, MaxDelivered *entry);

/* NULL when there is none. O(log n). */
MaxDelivered *max_delivered_find(const MaxDeliveredSet *set, uint64_t sseq);
/* The lowest entry with a sequence above sseq, or NULL: max_delivered_above(s, 0) is the first. */
MaxDelivered *max_delivered_above(const MaxDeliveredSet *set, uint64_t sseq);
/* The entry behind that one, or NULL. */
MaxDelivered *max_delivered_next(const MaxDeliveredSet *set, const MaxDelivered *entry);
