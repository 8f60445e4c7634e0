#include "base/name_order.h"

#include "base/assert.h"

enum { BLOCK_ITEMS = 256 };

struct NameBlock {
    size_t len;
    void *items[BLOCK_ITEMS];
};

void name_order_init(NameOrder *order, Slice (*name)(const void *item)) {
    *order = (NameOrder){.name = name};
}

void name_order_done(NameOrder *order) {
    for (size_t i = 0; i < order->blocks.len; i++)
        mem_free(order->blocks.at[i]);
    vec_done(&order->blocks);
    order->len = 0;
}

/* This finds the block where name is, or belongs: the last that begins at or before it. */
static size_t find_block(const NameOrder *order, Slice name) {
    size_t low = 0, high = order->blocks.len;
    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;
        if (slice_compare(order->name(order->blocks.at[middle]->items[0]), name) <= 0)
            low = middle;
        else
            high = middle;
    }
    return low;
}

/* The first index in block that is not before name. */
static size_t lower_bound(const NameOrder *order, const NameBlock *block, Slice name) {
    size_t low = 0, high = block->len;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (slice_compare(order->name(block->items[middle]), name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static NameBlock *insert_block(NameOrder *order, size_t at) {
    NameBlock *block = mem_alloc(sizeof *block);
    block->len = 0;
    vec_push(&order->blocks, block);
    memmove(&order->blocks.at[at + 1], &order->blocks.at[at],
            (order->blocks.len - 1 - at) * sizeof(NameBlock *));
    order->blocks.at[at] = block;
    return block;
}

/* Items from an index on go to a new block behind. Names that come in order leave full blocks. */
static void split(NameOrder *order, size_t at, size_t keep) {
    NameBlock *block = order->blocks.at[at], *next = insert_block(order, at + 1);
    next->len = block->len - keep;
    memcpy(next->items, block->items + keep, next->len * sizeof(void *));
    block->len = keep;
}

void name_order_add(NameOrder *order, void *item) {
    Slice name = order->name(item);
    if (order->blocks.len == 0)
        insert_block(order, 0);
    size_t at = find_block(order, name);
    NameBlock *block = order->blocks.at[at];
    size_t index = lower_bound(order, block, name);
    if (block->len == BLOCK_ITEMS) {
        size_t keep = index == BLOCK_ITEMS ? BLOCK_ITEMS : BLOCK_ITEMS / 2;
        split(order, at, keep);
        if (index >= keep) {
            block = order->blocks.at[at + 1];
            index -= keep;
        }
    }
    memmove(block->items + index + 1, block->items + index, (block->len - index) * sizeof(void *));
    block->items[index] = item;
    block->len++;
    order->len++;
}

static void drop_block(NameOrder *order, size_t at) {
    mem_free(order->blocks.at[at]);
    vec_remove_ordered(&order->blocks, at);
}

/* A block that fits into half of one together with its successor takes it in. */
static void merge(NameOrder *order, size_t at) {
    if (at + 1 >= order->blocks.len)
        return;
    NameBlock *block = order->blocks.at[at], *next = order->blocks.at[at + 1];
    if (block->len + next->len > BLOCK_ITEMS / 2)
        return;
    memcpy(block->items + block->len, next->items, next->len * sizeof(void *));
    block->len += next->len;
    drop_block(order, at + 1);
}

void name_order_remove(NameOrder *order, const void *item) {
    Slice name = order->name(item);
    ASSERT(order->len > 0);
    size_t at = find_block(order, name);
    NameBlock *block = order->blocks.at[at];
    size_t index = lower_bound(order, block, name);
    ASSERT(index < block->len && block->items[index] == item);
    block->len--;
    memmove(block->items + index, block->items + index + 1, (block->len - index) * sizeof(void *));
    order->len--;
    if (block->len == 0) {
        drop_block(order, at);
        return;
    }
    merge(order, at);
    if (at > 0)
        merge(order, at - 1);
}

size_t name_order_page(const NameOrder *order, size_t from, size_t max, void **out_items) {
    size_t count = 0;
    for (size_t i = 0; i < order->blocks.len && count < max; i++) {
        const NameBlock *block = order->blocks.at[i];
        if (from >= block->len) {
            from -= block->len;
            continue;
        }
        size_t take = block->len - from < max - count ? block->len - from : max - count;
        memcpy(out_items + count, block->items + from, take * sizeof(void *));
        count += take;
        from = 0;
    }
    return count;
}

size_t name_order_index_after(const NameOrder *order, Slice name) {
    if (order->len == 0)
        return 0;
    size_t at = find_block(order, name);
    const NameBlock *block = order->blocks.at[at];
    size_t index = lower_bound(order, block, name);
    if (index < block->len && slice_equal(order->name(block->items[index]), name))
        index++;
    for (size_t i = 0; i < at; i++)
        index += order->blocks.at[i]->len;
    return index;
}
