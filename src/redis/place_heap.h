/* PlaceHeap: the places of waiters at one key, lowest rank first. Waits arrive in any order after a
 * change of leader, so adding and removing are O(log n) wherever the place belongs. */
#pragma once

#include <stdint.h>

#include "base/vec.h"

typedef struct Rank {
    uint64_t major, minor;
} Rank;

/* Embedded in its owner, which must not move while the place is in a heap. */
typedef struct HeapPlace {
    Rank rank;
    size_t at; /* private */
} HeapPlace;

/* Empty when zeroed, and holds no memory while it is empty. */
typedef VEC(HeapPlace *) PlaceHeap;

static inline bool rank_is_before(Rank a, Rank b) {
    return a.major != b.major ? a.major < b.major : a.minor < b.minor;
}

/* NULL if the heap is empty. */
static inline HeapPlace *place_heap_first(const PlaceHeap *heap) {
    return heap->len ? heap->at[0] : nullptr;
}

void place_heap_add(PlaceHeap *heap, HeapPlace *place);
void place_heap_remove(PlaceHeap *heap, HeapPlace *place);
