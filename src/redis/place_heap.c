#include "redis/place_heap.h"

#include "base/assert.h"

static void put(PlaceHeap *heap, size_t at, HeapPlace *place) {
    heap->at[at] = place;
    place->at = at;
}

/* Fills the gap at `at` with place, which rises or sinks to where it belongs. */
static void settle(PlaceHeap *heap, size_t at, HeapPlace *place) {
    for (; at && rank_is_before(place->rank, heap->at[(at - 1) / 2]->rank); at = (at - 1) / 2)
        put(heap, at, heap->at[(at - 1) / 2]);
    for (size_t child; (child = 2 * at + 1) < heap->len; at = child) {
        child += child + 1 < heap->len &&
                 rank_is_before(heap->at[child + 1]->rank, heap->at[child]->rank);
        if (!rank_is_before(heap->at[child]->rank, place->rank))
            break;
        put(heap, at, heap->at[child]);
    }
    put(heap, at, place);
}

void place_heap_add(PlaceHeap *heap, HeapPlace *place) {
    vec_reserve_from(heap, 1, 1);
    settle(heap, heap->len++, place);
}

void place_heap_remove(PlaceHeap *heap, HeapPlace *place) {
    ASSERT(place->at < heap->len && heap->at[place->at] == place);
    HeapPlace *last = vec_pop(heap);

    if (last != place)
        settle(heap, place->at, last);
    if (!heap->len)
        vec_done(heap);
}
