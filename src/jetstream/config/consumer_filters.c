#include "jetstream/config/consumer_filters.h"

#include <string.h>

#include "base/mem.h"
#include "jetstream/config/pattern_clash.h"
#include "jetstream/config/priority_groups.h"
#include "proto/subject.h"

ConsumerFilters *consumer_filters_take(const ConsumerConfig *config) {
    size_t count = config->filter_count, bytes = 0;
    if (config->indexed) {
        (void)atomic_count_add(&config->indexed->refs, 1);
        return config->indexed;
    }
    for (size_t i = 0; i < count; i++)
        bytes += config->filters[i].len;
    if (count == 0)
        return NULL;
    ConsumerFilters *filters = mem_alloc(sizeof *filters + count * sizeof(Slice) + bytes);
    char *to = (char *)&filters->patterns[count];
    filters->count = (uint32_t)count;
    atomic_count_set(&filters->refs, 1);
    filters->is_everything = false;
    filters->are_plural = config->filters_are_plural;
    for (size_t i = 0; i < count; i++) {
        Slice filter = config->filters[i];
        memcpy(to, filter.ptr, filter.len);
        filters->patterns[i] = slice_from(to, filter.len);
        filters->is_everything |= slice_equal(filter, LIT(">"));
        to += filter.len;
    }
    filters->lookup = filter_lookup_new(filters->patterns, count);
    return filters;
}

void consumer_filters_unref(ConsumerFilters *filters) {
    if (!filters || atomic_count_sub(&filters->refs, 1) > 0)
        return;
    filter_lookup_free(filters->lookup);
    mem_free(filters);
}

bool consumer_filters_equal(const ConsumerFilters *filters, const ConsumerConfig *config) {
    if ((filters ? filters->count : 0) != config->filter_count)
        return false;
    for (size_t i = 0; i < config->filter_count; i++)
        if (!slice_equal(filters->patterns[i], config->filters[i]))
            return false;
    return true;
}

void consumer_config_index(ConsumerConfig *config) {
    config->indexed_groups = priority_groups_take(config);
    for (size_t i = 0; i < config->filter_count; i++)
        if (!subject_is_valid(config->filters[i]))
            return;
    if (config->filter_count > FILTERS_FEW &&
        !patterns_clash(config->filters, config->filter_count, true))
        config->indexed = consumer_filters_take(config);
}
