/* Finds patterns that do not go together, without comparing each with each. */
#pragma once

#include <stdint.h>

#include "base/slice.h"
#include "stream/index/filter_index.h"

/* Positions in the list; both are SIZE_MAX when no two patterns clash. */
typedef struct PatternClash {
    size_t with_later;   /* the first pattern that clashes with a later one */
    size_t with_earlier; /* the first that clashes with an earlier one */
} PatternClash;

/* Two patterns clash when they overlap; with may_cross, when one covers the other. Empty ones count
 * for nothing. The cost is linear, and at most doubles with each token position where some patterns
 * have a "*" and others a literal. */
PatternClash patterns_find_clash(const Slice *patterns, size_t count, bool may_cross);

static inline bool patterns_clash(const Slice *patterns, size_t count, bool may_cross) {
    return patterns_find_clash(patterns, count, may_cross).with_later != SIZE_MAX;
}

/* Whether one of the first own_count patterns overlaps one of the rest, at the same cost. */
bool patterns_overlap_the_rest(const Slice *patterns, size_t own_count, size_t count);

/* Whether one of the patterns overlaps the filter of a node for which counts returns true. counts
 * must not change the index. With many wildcards it costs as patterns_find_clash does for both. */
bool patterns_overlap_index(const Slice *patterns, size_t count, FilterIndex *index,
                            FilterVisit *counts, void *cookie);
