#include "stream/config/s3_metadata.h"

#include "proto/bucket.h"
#include "stream/config/settings.h"

#define LIMITED_UNTIL_KEY LIT(S3_METADATA_PREFIX "limited_until")

static bool is_of_s3(const MetaPair *pair) {
    return slice_starts_with(pair->key, LIT(S3_METADATA_PREFIX));
}

bool s3_metadata_ignore_values(StreamConfig *config, const StreamConfig *old) {
    /* `holdwater move` gives its copy the origin's settings when it finishes. */
    if (s3_metadata_get(old, LIT("holdwater.unfinished")).len)
        return false;
    const bool has_versioning = s3_metadata_get(old, S3_VERSIONING_KEY).len > 0;
    MetaPair *pairs = arena_alloc(config->arena, (config->metadata_count + 1) * sizeof *pairs);
    size_t count = 0;
    bool differs = false;

    for (size_t i = 0; i < config->metadata_count; i++) {
        const MetaPair *pair = &config->metadata[i];
        if (!is_of_s3(pair) || !pair->value.len ||
            (!has_versioning && slice_equal(pair->key, S3_VERSIONING_KEY)))
            pairs[count++] = *pair;
        else
            differs = differs || !slice_equal(pair->value, s3_metadata_get(old, pair->key));
    }
    config->metadata = pairs;
    config->metadata_count = count;
    return differs;
}

Slice s3_metadata_get(const StreamConfig *config, Slice key) {
    return metadata_get(config->metadata, config->metadata_count, key);
}

void s3_metadata_set(StreamConfig *config, Slice key, Slice value) {
    metadata_set(METADATA_OF(config), key, value);
}

static bool removes_old_messages(const StreamConfig *config) {
    return config->max_age_ns > 0 || config->allow_msg_ttl ||
           (config->discard == DISCARD_OLD &&
            (config->max_bytes > 0 || config->max_msgs > 0 || config->max_msgs_per_subject > 0));
}

void s3_metadata_note_lifted_limits(StreamConfig *config, const StreamConfig *old, int64_t now_ns) {
    Buf text = {0};

    if (!bucket_is_object_stream(config->name) || !removes_old_messages(old) ||
        removes_old_messages(config))
        return;
    buf_printf(&text, "%lld", (long long)now_ns);
    s3_metadata_set(config, LIMITED_UNTIL_KEY, buf_slice(&text));
    buf_done(&text);
}

int64_t s3_metadata_limited_until_ns(const StreamConfig *config) {
    int64_t until_ns;

    if (removes_old_messages(config))
        return INT64_MAX;
    return slice_parse_i64(s3_metadata_get(config, LIMITED_UNTIL_KEY), &until_ns) == OK ? until_ns
                                                                                        : INT64_MIN;
}
