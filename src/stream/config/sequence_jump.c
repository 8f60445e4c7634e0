#include "stream/config/sequence_jump.h"

#include "proto/bucket.h"

static const Slice *choice_of(const StreamConfig *config) {
    for (size_t i = 0; i < config->metadata_count; i++)
        if (slice_equal(config->metadata[i].key, LIT(SEQUENCE_JUMP_KEY)))
            return &config->metadata[i].value;
    return NULL;
}

bool sequence_jump_is_wanted(const StreamConfig *config) {
    const Slice *choice = choice_of(config);

    if (config->has_mirror)
        return false;
    if (choice)
        return slice_equal(*choice, LIT("true"));
    return config->retention != RETENTION_LIMITS || bucket_is_kv_stream(config->name) ||
           bucket_is_object_stream(config->name);
}

bool sequences_are_reused(const StreamConfig *config, bool is_supported) {
    return !config->has_mirror && !config->sealed &&
           (!is_supported || !sequence_jump_is_wanted(config) || stream_config_is_volatile(config));
}
