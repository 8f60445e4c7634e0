#include "store/log/spare_plan.h"

#include "base/arith.h"

static uint64_t total_bytes(const SpareFacts *facts) {
    uint64_t bytes = 0;
    for (size_t i = 0; i < facts->count; i++)
        bytes += facts->spares[i].bytes;
    return bytes;
}

uint64_t spare_needed_bytes(const SpareFacts *facts, size_t index, uint64_t unit) {
    const uint64_t others = total_bytes(facts) - facts->spares[index].bytes;
    return (minus_or_zero(facts->bytes_min, others) + unit - 1) / unit * unit;
}

size_t spare_smallest(const Segment *spares, size_t count, uint64_t bytes) {
    size_t best = count;
    for (size_t i = 0; i < count; i++)
        if (spares[i].bytes >= bytes && (best == count || spares[i].bytes < spares[best].bytes))
            best = i;
    return best;
}

/* What was cut at a start is too small to be of use. */
static bool has_wrong_size(const SpareFacts *facts, uint64_t bytes) {
    if (bytes > facts->next_bytes)
        return facts->count > 1 || facts->is_shrinking;
    return bytes < facts->next_bytes && bytes < LOG_SEGMENT_BYTES_FIRST;
}

/* It keeps what the others lack, in whole segments. */
static SpareStep give_up(const SpareFacts *facts, size_t i) {
    const uint64_t bytes = facts->spares[i].bytes;
    const uint64_t kept = spare_needed_bytes(facts, i, facts->next_bytes);

    if (facts->awaited_bytes &&
        i == spare_smallest(facts->spares, facts->count, facts->awaited_bytes))
        return (SpareStep){SPARE_NOTHING};
    if (kept == 0 || bytes == 0)
        return (SpareStep){SPARE_REMOVE, i};
    return kept < bytes ? (SpareStep){SPARE_CUT, i, kept} : (SpareStep){SPARE_NOTHING};
}

SpareStep spare_plan(const SpareFacts *facts) {
    /* While segments are small, one is enough. */
    const size_t max = facts->next_bytes < facts->usual_bytes ? 1 : facts->count_max;

    if ((facts->is_full && facts->count == 0) ||
        (total_bytes(facts) < facts->bytes_min && facts->free_bytes >= facts->next_bytes))
        return (SpareStep){SPARE_MAKE};
    if (facts->count_max == 0)
        return (SpareStep){SPARE_NOTHING};
    for (size_t i = facts->count; i-- > 0;)
        if (has_wrong_size(facts, facts->spares[i].bytes) &&
            give_up(facts, i).action != SPARE_NOTHING)
            return give_up(facts, i);
    return facts->count > max ? give_up(facts, spare_smallest(facts->spares, facts->count, 0))
                              : (SpareStep){SPARE_NOTHING};
}
