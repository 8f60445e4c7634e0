#include "stream/consumer/consumer_subject.h"

#include "stream/consumer/consumer.h"

/* The index of filters would be quicker, but it lacks the stubs. */
bool consumer_set_names_subject(const ConsumerSet *set, Slice subject) {
    for (size_t i = 0; i < set->all.len; i++) {
        const ConsumerFilters *filters = set->all.at[i]->filters;
        if (filters && filters->count == 1 && slice_equal(filters->patterns[0], subject))
            return true;
    }
    return false;
}
