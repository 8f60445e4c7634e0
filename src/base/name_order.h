/* NameOrder: items in the order of their names, found by index too. Blocks of pointers: a change
 * costs O(log n) comparisons and moves 2 KB at most, an item takes 8 to 16 bytes. */
#pragma once

#include <stddef.h>

#include "base/slice.h"
#include "base/vec.h"

typedef struct NameBlock NameBlock;
typedef struct NameOrder {
    Slice (*name)(const void *item); /* does not change while the item is in */
    VEC(NameBlock *) blocks;         /* none is empty */
    size_t len;
} NameOrder;

void name_order_init(NameOrder *order, Slice (*name)(const void *item));
/* The items stay. */
void name_order_done(NameOrder *order);

/* No other item has its name. */
void name_order_add(NameOrder *order, void *item);
/* It must be there. */
void name_order_remove(NameOrder *order, const void *item);

/* Copies up to max items from an index on; how many. O(n / 128 + what is copied). */
size_t name_order_page(const NameOrder *order, size_t from, size_t max, void **out_items);
/* The index of the first item whose name comes after name. O(n / 128). */
size_t name_order_index_after(const NameOrder *order, Slice name);
