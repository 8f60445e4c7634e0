#include "jetstream/config/s3_metadata.h"

#include "base/sort.h"

static bool is_of_s3(const MetaPair *pair) {
    return slice_starts_with(pair->key, LIT(S3_METADATA_PREFIX));
}

static int by_key(const void *a, const void *b) {
    return slice_compare(((const MetaPair *)a)->key, ((const MetaPair *)b)->key);
}

void s3_metadata_inherit(StreamConfig *config, const StreamConfig *old) {
    const size_t own_count = config->metadata_count, old_count = old ? old->metadata_count : 0;
    MetaPair *pairs = arena_alloc(config->arena, (own_count + old_count + 1) * sizeof *pairs);
    size_t count = 0;

    for (size_t i = 0; i < own_count; i++)
        if (!is_of_s3(&config->metadata[i]) || config->metadata[i].value.len)
            pairs[count++] = config->metadata[i];
    for (size_t i = 0; i < old_count; i++) {
        const MetaPair *pair = &old->metadata[i];
        if (is_of_s3(pair) &&
            !(own_count && bsearch(pair, config->metadata, own_count, sizeof *pair, by_key)))
            pairs[count++] = (MetaPair){arena_copy(config->arena, pair->key),
                                        arena_copy(config->arena, pair->value)};
    }
    sort_array(pairs, count, by_key);
    config->metadata = pairs;
    config->metadata_count = count;
}
