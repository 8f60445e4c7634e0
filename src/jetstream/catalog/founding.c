#include "jetstream/catalog/founding.h"

#include <string.h>

/* a founds rather than b. */
static bool goes_before(const FoundingServer *a, const FoundingServer *b) {
    if (a->has_streams != b->has_streams)
        return a->has_streams;
    size_t common = a->name.len < b->name.len ? a->name.len : b->name.len;
    int order = memcmp(a->name.ptr, b->name.ptr, common);
    return order != 0 ? order < 0 : a->name.len < b->name.len;
}

FoundingStep founding_decide(const FoundingServer *own, const FoundingServer *others, size_t count,
                             bool is_settled, size_t *out_members, size_t *out_count) {
    size_t with_streams = own->has_streams, free_count = 1;
    bool is_first = true;

    for (size_t i = 0; i < count; i++) {
        if (others[i].cluster != 0)
            return own->has_streams ? FOUNDING_FOREIGN : FOUNDING_WAIT;
        free_count++;
        with_streams += others[i].has_streams;
        is_first = is_first && goes_before(own, &others[i]);
    }
    if (with_streams > 1)
        return FOUNDING_TWO_STORES;
    if (count == 0 || !is_first || free_count * 2 <= own->named)
        return FOUNDING_WAIT;
    if (free_count < own->named && !is_settled)
        return FOUNDING_WAIT;
    out_members[0] = count;
    *out_count = 1;
    for (size_t i = 0; i < count && !own->has_streams; i++)
        out_members[(*out_count)++] = i;
    return FOUNDING_FOUND;
}

/* The founder may have known of fewer servers than this one does. */
static bool are_enough(const FoundingTally *tally, uint32_t promises) {
    return promises >= tally->founders ||
           (promises * 2 > tally->founders && promises * 2 > tally->named);
}

FoundingFate founding_judge(const FoundingTally *tally) {
    if (tally->has_begun || are_enough(tally, tally->promised))
        return FOUNDING_BEGINS;
    if (tally->has_other_begun || !are_enough(tally, tally->founders - tally->refused))
        return FOUNDING_FAILS;
    return FOUNDING_IS_OPEN;
}
