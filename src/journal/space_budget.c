#include "journal/space_budget.h"

#include "base/arith.h"
#include "base/assert.h"

enum {
    MIB = 1024 * 1024,
    /* A step is this share of the capacity. A small volume gets the larger share, so that the usual
       largest message fits several times. */
    STEPS = 128,
    SMALL_STEPS = 32,
    SMALL_STEP_MAX = 4 * MIB,
    STEP_MAX = 64 * MIB,
    SEGMENT_MIN = MIB,
    /* These shares of the capacity are what the cleaner works with, what a large segment may add to
     * the reserve, and what is kept for late followers. */
    WORKING_SHARE = 64,
    LARGEST_SEGMENT_SHARE = 8,
    RETAINED_SHARE = 10,
    /* For the messages in flight, for deletes and checkpoints, and for cleaning one segment. */
    ALLOCATED_STEPS = 3,
    LAST_MAX = 256 * 1024,
    /* What several streams can have uncommitted without a window. */
    WINDOW_AHEAD = 256 * MIB,
};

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

/* A checkpoint is written while two are on the disk. The reserve has a step for new index files. */
static uint64_t forecast_for(const SpaceFacts *facts, uint64_t state, uint64_t held,
                             uint64_t step) {
    return minus_or_zero(3 * (state + facts->marker_bytes), facts->kept_bytes + held) +
           minus_or_zero(facts->unsaved_bytes, step) + facts->merge_bytes;
}

SpaceBudget space_budget(const SpaceFacts *facts) {
    const uint64_t capacity = facts->capacity;
    const uint64_t step = step_for(capacity);
    const uint64_t working = capacity / WORKING_SHARE;
    const uint64_t cleaning =
        most(step, least(facts->largest_segment, capacity / LARGEST_SEGMENT_SHARE));
    const uint64_t state = most(facts->state_bytes, facts->checkpoint_bytes);
    /* Holding room for a checkpoint that cannot fit would stop the purge that makes it smaller. */
    const uint64_t held = facts->checkpoint_bytes <= minus_or_zero(capacity, facts->used)
                              ? facts->checkpoint_bytes
                              : 0;
    SpaceBudget budget = {.step = step,
                          .segment = segment_for(step, facts->segment_max),
                          .forecast = forecast_for(facts, state, held, step)};

    budget.checkpoint_free = held + facts->claimed_bytes + step / 8;
    budget.merge_free = budget.checkpoint_free + (state - held) + step / 2;
    budget.spare_free = budget.checkpoint_free + step / 2 + step + budget.forecast;
    /* Without free space, the capacity is little more than the log. What is in flight can fill a
       segment, however small a step is. */
    budget.allocated =
        ALLOCATED_STEPS * least(most(step_for(facts->used), SEGMENT_MIN), facts->segment_max);

    budget.last = least(least(step, budget.segment) / 4, LAST_MAX);
    budget.deletion = least(step, budget.segment) / 2;
    budget.reserve = step + cleaning; /* the index of a step of log is hardly larger than that */
    budget.move = budget.reserve + step / 2;
    budget.follow = budget.reserve + step + budget.forecast;
    budget.publish = budget.follow + step;
    budget.wanted = budget.publish + working;
    budget.tight = budget.wanted + most(working, 2 * step);

    ASSERT(budget.tight >= budget.wanted && budget.wanted >= budget.publish &&
           budget.publish >= budget.follow && budget.follow >= budget.move &&
           budget.move >= budget.reserve && budget.reserve >= budget.deletion &&
           budget.deletion >= budget.last);

    budget.retained =
        least(capacity / RETAINED_SHARE, minus_or_zero(capacity, facts->live + budget.tight) / 2);
    budget.window = step / 2;
    budget.window_below = budget.publish + WINDOW_AHEAD;
    budget.window_until = budget.window_below + most(working, 2 * step);
    return budget;
}
