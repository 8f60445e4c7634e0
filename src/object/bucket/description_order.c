#include "object/bucket/description_order.h"

#include "base/sort.h"
#include "store/index_file/index_try.h"

enum {
    BLOCK_SEQS = 256,
    /* Blocks that each split clears of what is gone. Else names that expire, and that no listing
     * passes, would stay for ever. */
    SWEPT_PER_SPLIT = 2,
};

typedef struct Key {
    Slice name;
    uint64_t seq;
} Key;

typedef struct DescriptionBlock {
    Key low; /* its keys are at or behind it, except in the first block */
    size_t count;
    bool is_sorted;
    uint64_t seqs[BLOCK_SEQS];
    char low_name[];
} Block;

static int compare_keys(const void *a, const void *b) {
    const Key *left = a, *right = b;
    const int by_name = slice_compare(left->name, right->name);
    return by_name ? by_name : compare_u64(&left->seq, &right->seq);
}

static Block *insert_block(DescriptionOrder *order, size_t b, Key low) {
    Block *block = mem_alloc(sizeof *block + low.name.len);
    block->low = (Key){slice_from(block->low_name, low.name.len), low.seq};
    block->count = 0;
    block->is_sorted = true;
    if (low.name.len)
        memcpy(block->low_name, low.name.ptr, low.name.len);
    vec_reserve(&order->blocks, 1);
    memmove(order->blocks.at + b + 1, order->blocks.at + b,
            (order->blocks.len++ - b) * sizeof(Block *));
    return order->blocks.at[b] = block;
}

static bool free_if_empty(DescriptionOrder *order, size_t b) {
    if (order->blocks.at[b]->count)
        return false;
    mem_free(order->blocks.at[b]);
    vec_remove_ordered(&order->blocks, b);
    return true;
}

static size_t block_of(const DescriptionOrder *order, Key key) {
    size_t low = 0, high = order->blocks.len;
    while (high - low > 1) {
        const size_t middle = low + (high - low) / 2;
        if (compare_keys(&order->blocks.at[middle]->low, &key) <= 0)
            low = middle;
        else
            high = middle;
    }
    return low;
}

static void forget_gone(DescriptionOrder *order, Block *block) {
    size_t kept = 0;
    for (size_t i = 0; i < block->count; i++)
        if (order->name_of(order, block->seqs[i], NULL))
            block->seqs[kept++] = block->seqs[i];
    block->count = kept;
}

/* Also forgets what is gone, so the block may be left empty. */
static void sort_block(DescriptionOrder *order, Block *block) {
    Key keys[BLOCK_SEQS];
    Buf names = {0};
    IndexCleanup cleanup;
    index_cleanup_push(&cleanup, &names);
    size_t count = 0;

    for (size_t i = 0; i < block->count; i++) {
        const size_t before = names.len;
        if (order->name_of(order, block->seqs[i], &names))
            keys[count++] = (Key){{NULL, names.len - before}, block->seqs[i]};
    }
    for (size_t i = 0, at = 0; i < count; at += keys[i++].name.len)
        keys[i].name.ptr = slice_from_at(buf_slice(&names), at).ptr;
    sort_array(keys, count, compare_keys);
    for (size_t i = 0; i < count; i++)
        block->seqs[i] = keys[i].seq;
    block->count = count;
    block->is_sorted = true;
    index_cleanup_pop(&cleanup);
    buf_done(&names);
}

static void sweep(DescriptionOrder *order) {
    for (unsigned i = 0; i < SWEPT_PER_SPLIT && order->blocks.len; i++) {
        const size_t b = order->sweep_at % order->blocks.len;
        forget_gone(order, order->blocks.at[b]);
        order->sweep_at = b + !free_if_empty(order, b);
    }
}

/* Leaves room in a full block. The last one is split near its end: names often come in order. */
static void split(DescriptionOrder *order, size_t b) {
    Block *block = order->blocks.at[b];
    const size_t keep = b + 1 == order->blocks.len ? BLOCK_SEQS - BLOCK_SEQS / 8 : BLOCK_SEQS / 2;
    Buf name = {0};

    sort_block(order, block);
    if (free_if_empty(order, b) || block->count <= BLOCK_SEQS - BLOCK_SEQS / 8)
        return;
    (void)order->name_of(order, block->seqs[keep], &name);
    Block *behind = insert_block(order, b + 1, (Key){buf_slice(&name), block->seqs[keep]});
    behind->count = block->count - keep;
    memcpy(behind->seqs, block->seqs + keep, behind->count * sizeof *behind->seqs);
    block->count = keep;
    buf_done(&name);
    sweep(order);
}

void description_order_add(DescriptionOrder *order, Slice name, uint64_t seq) {
    for (;;) {
        const size_t b = block_of(order, (Key){name, seq});
        Block *block = order->blocks.len ? order->blocks.at[b] : insert_block(order, 0, (Key){0});
        if (block->count < BLOCK_SEQS) {
            block->seqs[block->count++] = seq;
            block->is_sorted = false;
            return;
        }
        split(order, b);
    }
}

void description_order_done(DescriptionOrder *order) {
    for (size_t b = 0; b < order->blocks.len; b++)
        mem_free(order->blocks.at[b]);
    vec_done(&order->blocks);
}

/* The first index that is not before key. */
static size_t lower_bound(DescriptionOrder *order, Block *block, Key key) {
    size_t low = 0, high = block->count;
    Buf name = {0};
    IndexCleanup cleanup;
    index_cleanup_push(&cleanup, &name);

    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        buf_clear(&name);
        if (!order->name_of(order, block->seqs[middle], &name)) {
            forget_gone(order, block);
            low = 0;
            high = block->count;
        } else if (compare_keys(&(Key){buf_slice(&name), block->seqs[middle]}, &key) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    index_cleanup_pop(&cleanup);
    buf_done(&name);
    return low;
}

DescriptionCursor description_order_seek(DescriptionOrder *order, Slice name, uint64_t seq) {
    DescriptionCursor cursor = {.block = block_of(order, (Key){name, seq})};

    if (order->blocks.len == 0)
        return cursor;
    Block *block = order->blocks.at[cursor.block];
    if (!block->is_sorted)
        sort_block(order, block);
    cursor.at = lower_bound(order, block, (Key){name, seq});
    (void)free_if_empty(order, cursor.block);
    return cursor;
}

uint64_t description_order_at(DescriptionOrder *order, DescriptionCursor *cursor) {
    for (; cursor->block < order->blocks.len; *cursor = (DescriptionCursor){cursor->block + 1, 0}) {
        Block *block = order->blocks.at[cursor->block];
        if (!block->is_sorted) {
            sort_block(order, block);
            /* One that is gone stays, so that the caller can pause in a long run of such blocks. */
            block->count += block->count == 0;
        }
        if (cursor->at < block->count)
            return block->seqs[cursor->at];
    }
    return 0;
}

void description_order_remove(DescriptionOrder *order, DescriptionCursor *cursor) {
    Block *block = order->blocks.at[cursor->block];
    memmove(block->seqs + cursor->at, block->seqs + cursor->at + 1,
            (--block->count - cursor->at) * sizeof *block->seqs);
    (void)free_if_empty(order, cursor->block);
}
