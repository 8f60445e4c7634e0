#include "journal/memory_budget.h"

enum {
    /* The margin is for what the need lags behind or leaves out: a burst, the kernel's buffers, the
     * program's code. Little of that grows with the limit. */
    MARGIN_BYTES = 48 * 1024 * 1024,
    MARGIN_SHARE = 16,
    MARGIN_SHARE_MAX = 4,
    /* A message with a subject of its own takes about so much. */
    HEAP_BYTES = 128,
    SAVING_BYTES = 64,
    /* A checkpoint frees at least this share of the margin, and of its own size. */
    WORTH_SHARE = 4,
    /* Even a full server loads a state that takes this share of the margin, as the snapshot may
     * free memory. */
    SMALL_STATE_SHARE = 16,
    SEGMENT_SHARE = 24,
    SEGMENT_BYTES_MIN = 4 * 1024 * 1024,
};

MemoryBudget memory_budget(uint64_t limit) {
    const uint64_t wanted = MARGIN_BYTES + limit / MARGIN_SHARE, most = limit / MARGIN_SHARE_MAX;
    const uint64_t margin = wanted < most ? wanted : most, wait = limit - margin;
    /* A power of two, like the other sizes of segments. */
    const uint64_t segment = UINT64_C(1)
                             << (63 - __builtin_clzll(limit / SEGMENT_SHARE | SEGMENT_BYTES_MIN));

    return (MemoryBudget){.early = limit / 2,
                          .slow = wait - margin / 3,
                          .resume = wait - margin / 8,
                          .wait = wait,
                          .follow = wait + margin / 4,
                          .last = wait + margin / 2,
                          .margin = margin,
                          .segment = segment};
}

MemoryState memory_state_after(MemoryState before, const MemoryBudget *budget,
                               const MemoryFacts *facts) {
    if (before == MEMORY_FULL && facts->is_saving) /* only its end tells what the next one takes */
        return MEMORY_FULL;
    if (before >= MEMORY_WAIT && facts->need >= budget->resume)
        return before == MEMORY_FULL || facts->has_wait_ended ? MEMORY_FULL : MEMORY_WAIT;
    if (facts->need >= budget->wait)
        return MEMORY_WAIT;
    if (facts->need >= budget->slow && facts->is_saving)
        return MEMORY_SLOW;
    return facts->need >= budget->early ? MEMORY_SHORT : MEMORY_AMPLE;
}

uint64_t memory_for_saving(uint64_t messages) {
    return messages * SAVING_BYTES;
}

/* Loaded, it takes about a quarter more. */
bool memory_fits_state(const MemoryBudget *budget, uint64_t need, uint64_t state_bytes) {
    return state_bytes <= budget->margin / SMALL_STATE_SHARE ||
           need + state_bytes + state_bytes / 4 < budget->last;
}

bool memory_lets_follow_without(const MemoryBudget *budget, uint64_t need, uint64_t bytes) {
    const uint64_t more = budget->margin / SMALL_STATE_SHARE;
    return bytes > more && need + more < budget->follow + bytes;
}

bool memory_is_worth_saving(const MemoryBudget *budget, uint64_t messages, uint64_t state_bytes) {
    const uint64_t gain = messages * HEAP_BYTES;
    return gain >= budget->margin / WORTH_SHARE && gain >= state_bytes / WORTH_SHARE;
}
