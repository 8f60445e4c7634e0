#include "stream/index/base_order.h"

#include "base/mem.h"
#include "base/vec.h"
#include "store/index_file/index_try.h"
#include "stream/index/subject_order.h"

/* Subjects that share their first `depth` bytes and go on with a character below the dot, from the
 * ordinal `low` on. Those that go on with the dot follow in the file, and belong before them. */
typedef struct Fork {
    size_t depth;
    uint32_t low;
    uint32_t dot; /* 0: none has come */
} Fork;

struct BaseOrder {
    const IndexFile *file;
    uint32_t count, passed;
    uint32_t *ordinals; /* by rank; NULL: they are the same */

    /* While it is built. */
    IndexFileScan scan;
    Buf before;      /* the subject that was passed last */
    VEC(Fork) forks; /* on the way to it, by depth */
};

BaseOrder *base_order_new(const IndexFile *file) {
    BaseOrder *order = mem_zalloc(sizeof *order);
    order->file = file;
    order->count = index_file_subject_count(file);
    order->scan.file = file;
    return order;
}

void base_order_free(BaseOrder *order) {
    if (!order)
        return;
    index_file_scan_done(&order->scan);
    buf_done(&order->before);
    vec_done(&order->forks);
    mem_free(order->ordinals);
    mem_free(order);
}

static void reverse(uint32_t *ordinals, uint32_t from, uint32_t to) {
    for (; from + 1 < to; from++, to--) {
        uint32_t first = ordinals[from];
        ordinals[from] = ordinals[to - 1];
        ordinals[to - 1] = first;
    }
}

/* No further subject belongs to the forks of that depth and deeper. */
static void close_forks(BaseOrder *order, size_t depth) {
    while (order->forks.len && order->forks.at[order->forks.len - 1].depth >= depth) {
        Fork fork = order->forks.at[--order->forks.len];
        if (!fork.dot)
            continue;
        if (!order->ordinals) {
            order->ordinals = mem_alloc(order->count * sizeof *order->ordinals);
            for (uint32_t rank = 0; rank < order->count; rank++)
                order->ordinals[rank] = rank;
        }
        reverse(order->ordinals, fork.low, fork.dot);
        reverse(order->ordinals, fork.dot, order->passed);
        reverse(order->ordinals, fork.low, order->passed);
    }
}

static void pass(BaseOrder *order, Slice text) {
    size_t at = 0;
    while (at < order->before.len && at < text.len && order->before.ptr[at] == text.ptr[at])
        at++;
    unsigned char parting = at < text.len ? (unsigned char)text.ptr[at] : 0;
    close_forks(order, parting > '.' ? at : at + 1);
    Fork *fork = order->forks.len ? &order->forks.at[order->forks.len - 1] : NULL;
    if (fork && fork->depth == at) {
        if (parting == '.')
            fork->dot = order->passed;
        at++;
    }
    for (; at < text.len; at++)
        if ((unsigned char)text.ptr[at] < '.')
            vec_push(&order->forks, ((Fork){.depth = at, .low = order->passed}));
    buf_clear(&order->before);
    buf_append(&order->before, text);
}

bool base_order_build(BaseOrder *order, size_t max) {
    uint32_t ordinal;
    Slice text;
    for (; max && index_file_scan_next(&order->scan, &ordinal, &text); max--, order->passed++)
        pass(order, text);
    if (base_order_is_built(order))
        close_forks(order, 0);
    return base_order_is_built(order);
}

bool base_order_is_built(const BaseOrder *order) {
    return order->passed == order->count;
}

uint32_t base_order_seek(const BaseOrder *order, Slice text, bool is_after) {
    if (!order->ordinals)
        return index_file_lower(order->file, text, is_after, subject_order_compare);
    uint32_t low = 0, high = order->count;
    Buf found = {0};
    IndexCleanup cleanup;
    index_cleanup_push(&cleanup, &found);
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        index_file_subject_text(order->file, order->ordinals[middle], &found);
        if (subject_order_compare(buf_slice(&found), text) < is_after)
            low = middle + 1;
        else
            high = middle;
    }
    index_cleanup_pop(&cleanup);
    buf_done(&found);
    return low;
}

bool base_order_at(const BaseOrder *order, uint32_t rank, uint32_t *out_ordinal) {
    if (rank >= order->count)
        return false;
    *out_ordinal = order->ordinals ? order->ordinals[rank] : rank;
    return true;
}
