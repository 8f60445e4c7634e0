/* ConsumerFilters: the filters of a consumer in one block, with their lookup. */
#pragma once

#include "io/atomic_count.h"
#include "jetstream/config/consumer_config.h"

typedef struct ConsumerFilters {
    FilterLookup *lookup; /* NULL = they are few */
    AtomicCount refs;     /* of consumers, and of a config, which any thread may free */
    uint32_t count;
    bool is_everything; /* one of them is ">" */
    bool are_plural;    /* were given as filter_subjects */
    Slice patterns[];   /* then their text */
} ConsumerFilters;

/* A reference to config->indexed, or else to new ones. NULL when there are none. */
ConsumerFilters *consumer_filters_take(const ConsumerConfig *config);
/* NULL-safe. */
void consumer_filters_unref(ConsumerFilters *filters);
bool consumer_filters_equal(const ConsumerFilters *filters, const ConsumerConfig *config);

/* The costly work for a config with very many filters or priority groups, so that another thread
 * can do it first. It sets config->indexed_groups, and config->indexed if the filters are valid and
 * none covers another. */
void consumer_config_index(ConsumerConfig *config);
