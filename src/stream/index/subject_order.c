#include "stream/index/subject_order.h"

#include <string.h>

#include "base/mem.h"
#include "stream/index/base_order.h"
#include "stream/index/subject_base.h"
#include "stream/index/subject_index_private.h"

enum {
    BLOCK_IDS = 512,
    BASE_STEP = 16, /* subjects of the base that cost as much as one that is added */
};

struct OrderBlock {
    size_t count;
    SubjectId ids[BLOCK_IDS];
};

static unsigned rank(char c) {
    return c == '.' ? 0 : (unsigned char)c + 1u;
}

int subject_order_compare(Slice a, Slice b) {
    size_t both = a.len < b.len ? a.len : b.len, i = 0;
    for (uint64_t x, y; i + sizeof x <= both; i += sizeof x) {
        memcpy(&x, a.ptr + i, sizeof x);
        memcpy(&y, b.ptr + i, sizeof y);
        if (x != y)
            break;
    }
    while (i < both && a.ptr[i] == b.ptr[i])
        i++;
    if (i < both)
        return rank(a.ptr[i]) < rank(b.ptr[i]) ? -1 : 1;
    return (a.len > b.len) - (a.len < b.len);
}

static Slice text_of(const SubjectOrder *order, SubjectId id) {
    return subject_entry_text(subject_index_entry(order->index, id));
}

/* The block in which text is or would be. */
static size_t block_of(const SubjectOrder *order, Slice text) {
    size_t low = 0, high = order->len;
    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;
        if (subject_order_compare(text_of(order, order->blocks[middle]->ids[0]), text) <= 0)
            low = middle;
        else
            high = middle;
    }
    return low;
}

/* First index in the block that is not before text. */
static size_t lower_bound(const SubjectOrder *order, const OrderBlock *block, Slice text) {
    size_t low = 0, high = block->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (subject_order_compare(text_of(order, block->ids[middle]), text) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void insert_block(SubjectOrder *order, size_t at, OrderBlock *block) {
    if (order->len == order->cap) {
        order->cap = order->cap ? order->cap * 2 : 8;
        order->blocks = mem_realloc(order->blocks, order->cap * sizeof(OrderBlock *));
    }
    memmove(order->blocks + at + 1, order->blocks + at, (order->len - at) * sizeof(OrderBlock *));
    order->blocks[at] = block;
    order->len++;
}

/* Full blocks are split in the middle, the last one at its end: keys often come in order. */
static void split(SubjectOrder *order, size_t b) {
    OrderBlock *block = order->blocks[b], *behind = mem_alloc(sizeof *behind);
    size_t keep = b + 1 == order->len ? BLOCK_IDS - BLOCK_IDS / 8 : BLOCK_IDS / 2;
    behind->count = block->count - keep;
    memcpy(behind->ids, block->ids + keep, behind->count * sizeof(SubjectId));
    block->count = keep;
    insert_block(order, b + 1, behind);
}

static void add(SubjectOrder *order, SubjectId id) {
    Slice text = text_of(order, id);
    if (order->len == 0) {
        OrderBlock *first = mem_alloc(sizeof *first);
        first->count = 0;
        insert_block(order, 0, first);
    }
    size_t b = block_of(order, text);
    if (order->blocks[b]->count == BLOCK_IDS) {
        split(order, b);
        b = block_of(order, text);
    }
    OrderBlock *block = order->blocks[b];
    size_t at = lower_bound(order, block, text);
    memmove(block->ids + at + 1, block->ids + at, (block->count - at) * sizeof(SubjectId));
    block->ids[at] = id;
    block->count++;
}

static bool take_away(SubjectOrder *order, SubjectId id) {
    if (order->len == 0)
        return false;
    Slice text = text_of(order, id);
    size_t b = block_of(order, text);
    OrderBlock *block = order->blocks[b];
    size_t at = lower_bound(order, block, text);
    if (at == block->count || block->ids[at] != id)
        return false;
    block->count--;
    memmove(block->ids + at, block->ids + at + 1, (block->count - at) * sizeof(SubjectId));
    if (block->count == 0) {
        mem_free(block);
        order->len--;
        memmove(order->blocks + b, order->blocks + b + 1, (order->len - b) * sizeof(OrderBlock *));
    }
    return true;
}

static void take_list(void *cookie, const SubjectId *ids, size_t count) {
    SubjectOrder *order = cookie;
    if (order->snapshot_len + count > order->snapshot_cap) {
        order->snapshot_cap = (order->snapshot_len + count) * 2;
        order->snapshot =
            mem_realloc(order->snapshot, order->snapshot_cap * sizeof *order->snapshot);
    }
    memcpy(order->snapshot + order->snapshot_len, ids, count * sizeof *ids);
    order->snapshot_len += count;
}

void subject_order_begin(SubjectIndex *index) {
    SubjectOrder *order = mem_zalloc(sizeof *order);
    order->index = index;
    index->order = order;
    subject_index_each_of_heap(index, take_list, order);
}

static bool build_file(SubjectBase *base, size_t level, size_t max) {
    if (!base->orders[level])
        base->orders[level] = base_order_new(base->stack->levels[level].file);
    return base_order_build(base->orders[level], max);
}

void subject_order_prepare(SubjectBase *base) {
    (void)build_file(base, base->stack->len - 1, SIZE_MAX);
}

bool subject_order_build(SubjectOrder *order, size_t max) {
    SubjectBase *base = order->index->base;
    for (size_t l = 0; base && l < base->stack->len; l++)
        if (!build_file(base, l, max * BASE_STEP))
            return false;
    if (!order->snapshot)
        return true;
    for (; max && order->snapshot_at < order->snapshot_len; max--) {
        SubjectId id = order->snapshot[order->snapshot_at++];
        if (!order->touched.len || !map64_get(&order->touched, id))
            add(order, id);
    }
    if (order->snapshot_at < order->snapshot_len)
        return false;
    mem_free(order->snapshot);
    order->snapshot = NULL;
    map64_done(&order->touched);
    order->touched = (Map64){0};
    return true;
}

bool subject_order_is_built(const SubjectOrder *order) {
    const SubjectBase *base = order->index->base;
    for (size_t l = 0; base && l < base->stack->len; l++)
        if (!base->orders[l] || !base_order_is_built(base->orders[l]))
            return false;
    return !order->snapshot;
}

void subject_order_end(SubjectIndex *index) {
    SubjectOrder *order = index->order;
    if (index->base)
        subject_base_drop_orders(index->base);
    if (!order)
        return;
    index->order = NULL;
    for (size_t i = 0; i < order->len; i++)
        mem_free(order->blocks[i]);
    mem_free(order->blocks);
    mem_free(order->snapshot);
    map64_done(&order->touched);
    mem_free(order);
}

OrderCursor subject_order_seek(const SubjectOrder *order, Slice text, bool is_after) {
    const SubjectBase *base = order->index->base;
    OrderCursor cursor = {0};
    for (size_t l = 0; base && l < base->stack->len; l++)
        cursor.ranks[l] = base_order_seek(base->orders[l], text, is_after);
    if (order->len == 0)
        return cursor;
    cursor.block = block_of(order, text);
    const OrderBlock *block = order->blocks[cursor.block];
    cursor.at = lower_bound(order, block, text);
    if (is_after && cursor.at < block->count &&
        slice_equal(text_of(order, block->ids[cursor.at]), text))
        cursor.at++;
    return cursor;
}

static SubjectId next_of_blocks(const SubjectOrder *order, OrderCursor *cursor) {
    while (cursor->block < order->len) {
        const OrderBlock *block = order->blocks[cursor->block];
        if (cursor->at < block->count)
            return block->ids[cursor->at];
        cursor->block++;
        cursor->at = 0;
    }
    return 0;
}

/* Those that were taken over are in blocks, and stale ones in a later file. */
static SubjectId next_of_file(const SubjectBase *base, size_t level, uint32_t *rank) {
    for (uint32_t ordinal; base_order_at(base->orders[level], *rank, &ordinal); ++*rank) {
        ordinal += base->stack->levels[level].first_ordinal;
        if (!subject_base_is_changed(base, ordinal))
            return ordinal | SUBJECT_OF_BASE;
    }
    return 0;
}

SubjectId subject_order_next(const SubjectOrder *order, OrderCursor *cursor) {
    const SubjectBase *base = order->index->base;
    SubjectId least = next_of_blocks(order, cursor);
    Slice least_text = {0}; /* fetched for the first comparison */
    uint32_t *rank = NULL;

    for (size_t l = 0; base && l < base->stack->len; l++) {
        const SubjectId id = next_of_file(base, l, &cursor->ranks[l]);
        if (!id)
            continue;
        if (least && !least_text.ptr)
            least_text = text_of(order, least);
        const Slice text = least ? text_of(order, id) : (Slice){0};
        if (least && subject_order_compare(text, least_text) > 0)
            continue;
        least = id;
        least_text = text;
        rank = &cursor->ranks[l];
    }
    if (rank)
        ++*rank;
    else
        cursor->at += least != 0;
    return least;
}

void subject_order_on_added(SubjectOrder *order, SubjectId id) {
    if (order->snapshot)
        map64_put(&order->touched, id, order);
    add(order, id);
}

void subject_order_on_removed(SubjectOrder *order, SubjectId id) {
    if (subject_is_of_base(id))
        return; /* it never was in a block */
    if (!take_away(order, id) && order->snapshot)
        map64_put(&order->touched, id, order);
}

static bool is_aside(const SubjectOrder *order, SubjectId id) {
    return slab_is_below(order->index, id >> SLAB_PAGE_BITS);
}

/* Packs the others into full blocks, in place. */
static void drop_aside_from_blocks(SubjectOrder *order) {
    size_t kept = 0;
    for (size_t b = 0; b < order->len; b++) {
        const OrderBlock *block = order->blocks[b];
        for (size_t i = 0; i < block->count; i++)
            if (!is_aside(order, block->ids[i])) {
                order->blocks[kept / BLOCK_IDS]->ids[kept % BLOCK_IDS] = block->ids[i];
                kept++;
            }
    }
    while (order->len && (order->len - 1) * BLOCK_IDS >= kept)
        mem_free(order->blocks[--order->len]);
    for (size_t b = 0; b < order->len; b++)
        order->blocks[b]->count = b + 1 < order->len ? BLOCK_IDS : kept - b * BLOCK_IDS;
}

void subject_order_on_rebase(SubjectOrder *order, SubjectBase *next) {
    SubjectBase *old = order->index->base;
    size_t kept = 0;
    for (size_t l = 0; l + 1 < next->stack->len; l++) { /* the files that both have */
        next->orders[l] = old->orders[l];
        old->orders[l] = NULL;
    }
    drop_aside_from_blocks(order);
    for (size_t i = order->snapshot_at; order->snapshot && i < order->snapshot_len; i++)
        if (!is_aside(order, order->snapshot[i]))
            order->snapshot[kept++] = order->snapshot[i];
    order->snapshot_at = 0;
    order->snapshot_len = kept;
}
