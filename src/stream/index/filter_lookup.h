/* FilterLookup: tells which filters of a long list cover a subject, without comparing each. */
#pragma once

#include <stddef.h>

#include "base/slice.h"

/* Comparing each of so many filters is as quick as a lookup. */
enum { FILTERS_FEW = 8 };

typedef struct FilterLookup FilterLookup;

/* NULL: the filters are few. They are valid or empty, and outlive the lookup. */
FilterLookup *filter_lookup_new(const Slice *filters, size_t count);
/* NULL-safe. */
void filter_lookup_free(FilterLookup *lookup);

/* Whether one of the first count filters covers subject. */
bool filter_lookup_covers(const FilterLookup *lookup, size_t count, Slice subject);
/* Whether a filter has a subject in common with one of others, which are valid. If those have
 * wildcards, it looks at each literal filter a few times at most. */
bool filter_lookup_overlaps(const FilterLookup *lookup, const Slice *others, size_t count);
