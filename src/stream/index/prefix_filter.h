/* PrefixFilter: a counting Bloom filter of the subjects of all streams. It tells any worker,
 * without a mail to the catalog, that no stream takes a subject. It knows of each subject the
 * account and the tokens before the first wildcard. Any thread. */
#pragma once

#include "base/slice.h"

typedef struct PrefixFilter PrefixFilter;

PrefixFilter *prefix_filter_new(void);
/* NULL-safe. */
void prefix_filter_free(PrefixFilter *filter);

/* subjects may have wildcards. A caller removes only a list that it has added. */
void prefix_filter_add(PrefixFilter *filter, Slice account, const Slice *subjects, size_t count);
void prefix_filter_remove(PrefixFilter *filter, Slice account, const Slice *subjects, size_t count);

/* False: no subject in the filter covers that literal one. O(tokens). */
bool prefix_filter_may_match(const PrefixFilter *filter, Slice account, Slice literal);
