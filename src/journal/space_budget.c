#include "journal/space_budget.h"

#include "base/arith.h"

enum {
    MIB = 1024 * 1024,
    /* A step is this share of the capacity. A small volume gets the larger share, so that the usual
       largest message fits several times. */
    STEPS = 128,
    SMALL_STEPS = 32,
    SMALL_STEP_MAX = 4 * MIB,
    STEP_MAX = 64 * MIB,
    SEGMENT_MIN = MIB,
    /* Of the capacity: what the cleaner works with; what a large segment may add to the reserve;
       what is kept for late followers. */
    WORKING_SHARE = 64,
    LARGEST_SEGMENT_SHARE = 8,
    RETAINED_SHARE = 10,
    /* For the messages in flight, for deletes and checkpoints, and for cleaning one segment. */
    ALLOCATED_STEPS = 3,
    LAST_MAX = 256 * 1024,
    /* What several streams can have uncommitted without a window. */
    WINDOW_AHEAD = 256 * MIB,
};

static uint64_t least(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

static uint64_t most(uint64_t a, uint64_t b) {
    return a > b ? a : b;
}

static uint64_t step_for(uint64_t capacity) {
    return most(least(capacity / SMALL_STEPS, SMALL_STEP_MAX), least(capacity / STEPS, STEP_MAX));
}

/* A power of two, so that recycled segments still fit when the capacity changes a little. */
static uint64_t segment_for(uint64_t step, uint64_t max) {
    uint64_t bytes = SEGMENT_MIN;
    while (bytes < max && (2 * bytes <= step || step == STEP_MAX))
        bytes *= 2;
    return least(bytes, max);
}

SpaceBudget space_budget(const SpaceFacts *facts) {
    const uint64_t capacity = facts->capacity;
    const uint64_t step = step_for(capacity);
    const uint64_t working = capacity / WORKING_SHARE;
    const uint64_t cleaning =
        most(step, least(facts->largest_segment, capacity / LARGEST_SEGMENT_SHARE));
    SpaceBudget budget = {.step = step, .segment = segment_for(step, facts->segment_max)};

    budget.checkpoint_free = facts->checkpoint_bytes + step / 8;
    budget.merge_free = budget.checkpoint_free + step / 2;
    budget.spare_free = budget.merge_free + step + facts->merge_bytes;
    /* Without free space, the capacity is little more than the log. What is in flight can fill a
       segment, however small a step is. */
    budget.allocated =
        ALLOCATED_STEPS * least(most(step_for(facts->used), SEGMENT_MIN), facts->segment_max);

    budget.last = least(least(step, budget.segment) / 4, LAST_MAX);
    budget.deletion = least(step, budget.segment) / 2;
    budget.reserve = step + cleaning; /* the index of a step of log is hardly larger than that */
    budget.move = budget.reserve + step / 2;
    budget.follow = budget.reserve + step;
    budget.publish = budget.reserve + 2 * step + facts->owed_bytes;
    budget.wanted = budget.publish + working + minus_or_zero(facts->merge_bytes, facts->owed_bytes);
    budget.tight = budget.wanted + most(working, 2 * step);

    budget.retained =
        least(capacity / RETAINED_SHARE, minus_or_zero(capacity, facts->live + budget.tight) / 2);
    budget.window = step / 2;
    budget.window_below = budget.publish + WINDOW_AHEAD;
    return budget;
}
