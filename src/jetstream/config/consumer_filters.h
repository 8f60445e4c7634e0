/* ConsumerFilters: the filters of a consumer in one block, with their lookup. */
#pragma once

#include "jetstream/config/consumer_config.h"

typedef struct ConsumerFilters {
    FilterLookup *lookup; /* NULL = they are few */
    uint32_t count;
    uint8_t refs;       /* a config, and its consumer in each set of the stream */
    bool is_everything; /* one of them is ">" */
    bool are_plural;    /* were given as filter_subjects */
    Slice patterns[];   /* then their text */
} ConsumerFilters;

/* NULL when there are none. It shares config->indexed if there is that. */
ConsumerFilters *consumer_filters_new(const ConsumerConfig *config);
/* NULL-safe. */
void consumer_filters_free(ConsumerFilters *filters);
bool consumer_filters_equal(const ConsumerFilters *filters, const ConsumerConfig *config);

/* The costly work for a config with very many filters or priority groups, so that another thread
 * can do it first. It sets config->indexed_groups, and config->indexed if the filters are valid and
 * none covers another. */
void consumer_config_index(ConsumerConfig *config);
