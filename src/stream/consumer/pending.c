#include "stream/consumer/pending.h"

#include <assert.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "io/memory_share.h"
#include "stream/index/packed.h"

enum {
    BLOCK_ENTRIES = 64,
    CAP_MIN = 4, /* consumers are many, and most have little pending */
    /* An entry will take so much more without asking: in the queue of redeliveries, in a
     * checkpoint, and in the copy that a new leader makes. */
    PROMISED_BYTES = 16,
    /* Open blocks may take this part of a share. */
    OPEN_SHARE = 4,
};

static_assert(sizeof(PendingEntry) == 32, "an entry is 32 bytes");

/* A block without entries has no memory either, unless it is the last one. */
struct PendingBlock {
    union {
        PendingEntry *entries;
        char *packed;
    };
    uint64_t last_sseq;  /* its entries are at or below it, and those of later blocks above */
    uint64_t due_ns;     /* no deadline in it is earlier; 0 = none */
    uint16_t packed_len; /* 0: it is open */
    uint8_t head, len;   /* of entries: those before head are holes */
    uint8_t cap;
    uint8_t count; /* without holes */
};

/* --- one block --- */

/* Smaller blocks are covered by what their consumer is promised. */
static void count_memory(const PendingBlock *block, void (*count)(ShareKind, uint64_t)) {
    if (block->packed_len) {
        count(PROMISED_TO_PENDING, (uint64_t)block->count * PROMISED_BYTES);
    } else if (block->cap == BLOCK_ENTRIES) {
        count(PROMISED_TO_PENDING, (uint64_t)BLOCK_ENTRIES * PROMISED_BYTES);
        count(SHARE_OPEN_PENDING, BLOCK_ENTRIES * sizeof(PendingEntry));
    }
}

static void block_clear(PendingBlock *block) {
    count_memory(block, memory_share_give);
    mem_free(block->entries);
    *block = (PendingBlock){.last_sseq = block->last_sseq};
}

static void pack(PendingBlock *block) {
    PendingBlock packed = {
        .last_sseq = block->last_sseq, .due_ns = block->due_ns, .count = block->count};
    PendingEntry before = {0};
    Buf bytes = {0};

    (void)buf_reserve(&bytes, BLOCK_ENTRIES * sizeof(uint64_t));
    for (size_t i = block->head; i < block->len; i++) {
        const PendingEntry *entry = &block->entries[i];
        if (entry->flags & PENDING_HOLE)
            continue;
        packed_write_u64(&bytes, entry->sseq - before.sseq);
        packed_write_i64(&bytes, (int64_t)(entry->dseq - before.dseq));
        packed_write_i64(&bytes, (int64_t)(entry->due_ns - before.due_ns));
        packed_write_u64(&bytes, entry->deliveries);
        packed_write_u64(&bytes, entry->flags);
        before = *entry;
    }
    packed.packed = mem_copy(bytes.ptr, bytes.len);
    packed.packed_len = (uint16_t)bytes.len;
    buf_done(&bytes);
    block_clear(block);
    *block = packed;
    count_memory(block, memory_share_take);
}

static void unpack(PendingBlock *block) {
    const PendingBlock open = {.entries = mem_alloc(BLOCK_ENTRIES * sizeof(PendingEntry)),
                               .last_sseq = block->last_sseq,
                               .due_ns = block->due_ns,
                               .len = block->count,
                               .cap = BLOCK_ENTRIES,
                               .count = block->count};
    Slice rest = slice_from(block->packed, block->packed_len);
    PendingEntry entry = {0};

    for (size_t i = 0; i < open.len; i++) {
        uint64_t sseq = 0, deliveries = 0, flags = 0;
        int64_t dseq = 0, due_ns = 0;
        const bool is_whole = packed_read_u64(&rest, &sseq) && packed_read_i64(&rest, &dseq) &&
                              packed_read_i64(&rest, &due_ns) &&
                              packed_read_u64(&rest, &deliveries) && packed_read_u64(&rest, &flags);
        ASSERT(is_whole);
        entry = (PendingEntry){.sseq = entry.sseq + sseq,
                               .dseq = entry.dseq + (uint64_t)dseq,
                               .due_ns = entry.due_ns + (uint64_t)due_ns,
                               .deliveries = (uint32_t)deliveries,
                               .flags = (uint32_t)flags};
        open.entries[i] = entry;
    }
    block_clear(block);
    *block = open;
    count_memory(block, memory_share_take);
}

static void note_due(PendingBlock *block, uint64_t due_ns) {
    if (due_ns != 0 && (block->due_ns == 0 || due_ns < block->due_ns))
        block->due_ns = due_ns;
}

static void make_due_exact(PendingBlock *block) {
    block->due_ns = 0;
    for (size_t i = block->head; i < block->len; i++)
        note_due(block, block->entries[i].due_ns);
}

/* This finds the first entry of an open block, hole or not, with a sequence >= sseq. It returns len
 * if there is none. */
static size_t lower_bound(const PendingBlock *block, uint64_t sseq) {
    size_t low = block->head, high = block->len;
    if (low == high || sseq <= block->entries[low].sseq)
        return low;
    const uint64_t ahead = sseq - block->entries[low].sseq;
    if (ahead < high - low && block->entries[low + ahead].sseq == sseq)
        return low + ahead;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (block->entries[middle].sseq < sseq)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void drop_holes(PendingBlock *block) {
    uint8_t len = 0;
    for (size_t i = block->head; i < block->len; i++)
        if (!(block->entries[i].flags & PENDING_HOLE))
            block->entries[len++] = block->entries[i];
    block->head = 0;
    block->len = len;
    make_due_exact(block);
}

static void grow(PendingBlock *block, uint8_t cap) {
    block->entries = mem_realloc(block->entries, cap * sizeof *block->entries);
    block->cap = cap;
    count_memory(block, memory_share_take);
}

/* --- the blocks --- */

static bool is_much_open(void) {
    return memory_share_taken(SHARE_OPEN_PENDING) > memory_share() / OPEN_SHARE;
}

/* Makes it the most recent block. The one that thereby ceases to be recent may be packed. While
 * they are pinned, only the last place among the recent ones changes. */
static PendingBlock *open_block(Pending *pending, uint32_t index) {
    uint32_t *recent = pending->recent;
    size_t at = 0;

    if (recent[0] == index + 1)
        return &pending->blocks[index];
    while (at < PENDING_RECENT_BLOCKS - 1 && recent[at] != index + 1)
        at++;
    if (recent[at] && recent[at] != index + 1) {
        PendingBlock *oldest = &pending->blocks[recent[at] - 1];
        if (oldest->count && is_much_open())
            pack(oldest);
    }
    for (; at > 0 && !pending->is_pinned; at--)
        recent[at] = recent[at - 1];
    recent[at] = index + 1;
    if (pending->blocks[index].packed_len)
        unpack(&pending->blocks[index]);
    return &pending->blocks[index];
}

/* The first block that may have a sequence >= sseq; len if there is none. */
static uint32_t find_block(const Pending *pending, uint64_t sseq) {
    uint32_t low = pending->first, high = pending->len;
    const uint32_t guess = pending->recent[0] - 1;

    if (guess >= low && guess < high && sseq <= pending->blocks[guess].last_sseq &&
        (guess == low || sseq > pending->blocks[guess - 1].last_sseq))
        return guess;
    while (low < high) {
        const uint32_t middle = low + (high - low) / 2;
        if (pending->blocks[middle].last_sseq < sseq)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void drop_empty_blocks(Pending *pending) {
    uint32_t recent[PENDING_RECENT_BLOCKS] = {0}, len = 0;

    for (uint32_t i = pending->first; i < pending->len; i++) {
        if (!pending->blocks[i].count)
            continue;
        pending->blocks[len++] = pending->blocks[i];
        for (size_t at = 0; at < PENDING_RECENT_BLOCKS; at++)
            if (pending->recent[at] == i + 1)
                recent[at] = len;
    }
    memcpy(pending->recent, recent, sizeof recent);
    pending->first = 0;
    pending->len = len;
}

static PendingBlock *add_block(Pending *pending, uint8_t cap) {
    if (pending->len == pending->cap) {
        drop_empty_blocks(pending);
        pending->cap = 2 * pending->len + 1;
        pending->blocks = mem_realloc(pending->blocks, pending->cap * sizeof *pending->blocks);
    }
    pending->blocks[pending->len] = (PendingBlock){0};
    PendingBlock *block = open_block(pending, pending->len++);
    grow(block, cap);
    return block;
}

static PendingBlock *block_with_room(Pending *pending) {
    if (pending->len == 0)
        return add_block(pending, CAP_MIN);
    PendingBlock *last = open_block(pending, pending->len - 1);
    if (last->len < last->cap)
        return last;
    if (last->count <= last->cap / 2)
        drop_holes(last);
    else if (last->cap < BLOCK_ENTRIES)
        grow(last, (uint8_t)(last->cap * 4));
    else
        return add_block(pending, BLOCK_ENTRIES);
    return last;
}

/* A look-up opens blocks, which changes no entry. */
static Pending *for_look_up(const Pending *pending) {
    return (Pending *)(uintptr_t)pending;
}

/* --- entries --- */

void pending_done(Pending *pending) {
    for (uint32_t i = pending->first; i < pending->len; i++)
        block_clear(&pending->blocks[i]);
    mem_free(pending->blocks);
    *pending = (Pending){0};
}

PendingEntry *pending_add(Pending *pending, uint64_t sseq, uint64_t dseq, uint32_t deliveries,
                          uint64_t due_ns) {
    ASSERT(sseq > pending_last_sseq(pending));
    PendingBlock *block = block_with_room(pending);
    PendingEntry *entry = &block->entries[block->len++];
    *entry = (PendingEntry){.sseq = sseq, .dseq = dseq, .due_ns = due_ns, .deliveries = deliveries};
    block->last_sseq = sseq;
    block->count++;
    pending->count++;
    note_due(block, due_ns);
    return entry;
}

PendingEntry *pending_find(const Pending *pending, uint64_t sseq) {
    const uint32_t index = find_block(pending, sseq);
    if (index == pending->len || !pending->blocks[index].count)
        return NULL;
    const PendingBlock *block = open_block(for_look_up(pending), index);
    const size_t at = lower_bound(block, sseq);
    if (at == block->len)
        return NULL;
    PendingEntry *entry = &block->entries[at];
    return entry->sseq == sseq && !(entry->flags & PENDING_HOLE) ? entry : NULL;
}

static PendingBlock *block_of(const Pending *pending, const PendingEntry *entry) {
    PendingBlock *block = &pending->blocks[find_block(pending, entry->sseq)];
    ASSERT(!block->packed_len && entry >= block->entries && entry < block->entries + block->len);
    return block;
}

/* The last block keeps its memory for the next entry. */
static void on_block_empty(Pending *pending, PendingBlock *block) {
    if (pending->count == 0 && pending->len > 1) {
        pending_done(pending);
    } else if (block == &pending->blocks[pending->len - 1]) {
        drop_holes(block);
    } else {
        block_clear(block);
        while (!pending->blocks[pending->first].count)
            pending->first++;
    }
}

void pending_remove(Pending *pending, PendingEntry *entry) {
    ASSERT(!(entry->flags & PENDING_HOLE));
    PendingBlock *block = block_of(pending, entry);
    entry->flags = PENDING_HOLE;
    entry->due_ns = 0;
    pending->count--;
    if (--block->count == 0) {
        on_block_empty(pending, block);
        return;
    }
    while (block->entries[block->head].flags & PENDING_HOLE)
        block->head++;
}

void pending_set_due(Pending *pending, PendingEntry *entry, uint64_t due_ns) {
    entry->flags &= ~(uint32_t)PENDING_DELAYED;
    entry->due_ns = due_ns;
    note_due(block_of(pending, entry), due_ns);
}

PendingEntry *pending_above(const Pending *pending, uint64_t sseq) {
    if (pending->count == 0 || sseq == UINT64_MAX)
        return NULL;
    for (uint32_t index = find_block(pending, sseq + 1); index < pending->len; index++) {
        if (!pending->blocks[index].count)
            continue;
        const PendingBlock *block = open_block(for_look_up(pending), index);
        for (size_t i = lower_bound(block, sseq + 1); i < block->len; i++)
            if (!(block->entries[i].flags & PENDING_HOLE))
                return &block->entries[i];
    }
    return NULL;
}

uint64_t pending_last_sseq(const Pending *pending) {
    return pending->count ? pending->blocks[pending->len - 1].last_sseq : 0;
}

PendingEntry *pending_next_due(Pending *pending, uint64_t now_ns, uint64_t *at) {
    for (uint32_t index = find_block(pending, *at); index < pending->len; index++) {
        if (pending->blocks[index].due_ns == 0 || pending->blocks[index].due_ns > now_ns)
            continue;
        PendingBlock *block = open_block(pending, index);
        for (size_t i = lower_bound(block, *at); i < block->len; i++) {
            PendingEntry *entry = &block->entries[i];
            if (entry->due_ns != 0 && entry->due_ns <= now_ns) {
                *at = entry->sseq;
                return entry;
            }
        }
        make_due_exact(block);
    }
    return NULL;
}

uint64_t pending_due(const Pending *pending) {
    PendingBlock all = {0};
    for (uint32_t i = pending->first; i < pending->len; i++)
        note_due(&all, pending->blocks[i].due_ns);
    return all.due_ns;
}

size_t pending_bytes(const Pending *pending) {
    size_t bytes = pending->cap * sizeof *pending->blocks;
    for (uint32_t i = pending->first; i < pending->len; i++)
        bytes += pending->blocks[i].packed_len + pending->blocks[i].cap * sizeof(PendingEntry);
    return bytes;
}
