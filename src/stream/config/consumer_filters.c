#include "stream/config/consumer_filters.h"

#include <string.h>

#include "base/mem.h"

ConsumerFilters *consumer_filters_new(const ConsumerConfig *config) {
    size_t count = config->filter_count, bytes = 0;
    for (size_t i = 0; i < count; i++)
        bytes += config->filters[i].len;
    if (count == 0)
        return NULL;
    ConsumerFilters *filters = mem_alloc(sizeof *filters + count * sizeof(Slice) + bytes);
    char *to = (char *)&filters->patterns[count];
    filters->count = (uint32_t)count;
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

void consumer_filters_free(ConsumerFilters *filters) {
    if (!filters)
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
