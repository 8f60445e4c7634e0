/* ConsumerFilters: the filters of a consumer in one block, with their lookup. */
#pragma once

#include "stream/config/consumer_config.h"

typedef struct ConsumerFilters {
    FilterLookup *lookup; /* NULL = they are few */
    uint32_t count;
    bool is_everything; /* one of them is ">" */
    bool are_plural;    /* were given as filter_subjects */
    Slice patterns[];   /* then their text */
} ConsumerFilters;

/* NULL when there are none. */
ConsumerFilters *consumer_filters_new(const ConsumerConfig *config);
/* NULL-safe. */
void consumer_filters_free(ConsumerFilters *filters);
bool consumer_filters_equal(const ConsumerFilters *filters, const ConsumerConfig *config);
