/* Pending: the unacknowledged messages of one consumer, in order of their stream sequences.
 *
 * They lie in blocks of 64, where removed ones stay as holes, so that look-ups are a guess or a
 * binary search. Each block has a lower bound of its deadlines: no heap, no list. While the open
 * blocks of the process take much memory, those that were not used last are packed, from 32 bytes
 * an entry to about 6.
 *
 * So a pointer to an entry is good until the next pending_add, or until two other entries of the
 * same Pending have been looked up. Look-ups between pending_pin and pending_unpin do not count. */
#pragma once

#include <stddef.h>
#include <stdint.h>

enum {
    PENDING_HOLE = 1,         /* removed */
    PENDING_QUEUED = 2,       /* waits in the redelivery queue */
    PENDING_ACKING = 4,       /* its ack is on the way to the disk: not redelivered meanwhile */
    PENDING_DELAYED = 8,      /* a client chose the deadline */
    PENDING_UNSENT = 16,      /* its delivery has yet to leave (unsent.h) */
    PENDING_TAKEN_BACK = 32,  /* its delivery never left, so the next one has the same count */
    PENDING_AFTER_DELAY = 64, /* its last delivery followed a NAK's delay */
};

typedef struct PendingEntry {
    uint64_t sseq;
    uint64_t dseq;   /* of its first delivery */
    uint64_t due_ns; /* monotonic; 0 = none. Until the consumer starts wall time: of the last
                        delivery (0 = not known), or, delayed, when it is due */
    uint32_t deliveries;
    uint32_t flags;
} PendingEntry;

typedef struct PendingBlock PendingBlock;

enum { PENDING_RECENT_BLOCKS = 4 };

/* Zero-initialised is empty. */
typedef struct Pending {
    PendingBlock *blocks;
    uint32_t first, len, cap;               /* the blocks before first are empty */
    uint32_t recent[PENDING_RECENT_BLOCKS]; /* 1 + the index of those used last, which are open */
    bool is_pinned;
    size_t count; /* without holes */
} Pending;

void pending_done(Pending *pending);

/* sseq must be above all others. Amortised O(1). */
PendingEntry *pending_add(Pending *pending, uint64_t sseq, uint64_t dseq, uint32_t deliveries,
                          uint64_t due_ns);
/* NULL when there is none. O(1) in dense runs, else O(log n). */
PendingEntry *pending_find(const Pending *pending, uint64_t sseq);
void pending_remove(Pending *pending, PendingEntry *entry);
/* Not delayed any more. */
void pending_set_due(Pending *pending, PendingEntry *entry, uint64_t due_ns);

/* Around a walk over all entries, while a caller may have a pointer to one. They do not nest. */
static inline void pending_pin(Pending *pending) {
    pending->is_pinned = true;
}
static inline void pending_unpin(Pending *pending) {
    pending->is_pinned = false;
}

/* The lowest entry with a sequence above sseq, or NULL: pending_above(p, 0) is the first. */
PendingEntry *pending_above(const Pending *pending, uint64_t sseq);
/* Highest sequence ever added since it was last empty; 0 when empty. */
uint64_t pending_last_sseq(const Pending *pending);

/* An entry that is due at now or before, lowest sequence first, or NULL. *at starts with 0 and must
 * be kept between calls; whoever takes an entry changes its deadline or removes it. */
PendingEntry *pending_next_due(Pending *pending, uint64_t now_ns, uint64_t *at);
/* No deadline is earlier; 0 when there is none. O(n / 64). */
uint64_t pending_due(const Pending *pending);
/* Bytes of memory. */
size_t pending_bytes(const Pending *pending);
