#include "object/bucket/bucket_info.h"

#include "proto/bucket.h"
#include "proto/json_members.h"
#include "stream/config/s3_metadata.h"

static const Slice KEYS[BUCKET_SETTINGS] = {
    [BUCKET_REGION] = LIT(S3_METADATA_PREFIX "region"),
    [BUCKET_TAGS] = LIT(S3_METADATA_PREFIX "tags"),
    [BUCKET_CORS] = LIT(S3_METADATA_PREFIX "cors"),
    [BUCKET_POLICY] = S3_POLICY_KEY,
    [BUCKET_LIFECYCLE] = S3_LIFECYCLE_KEY,
    [BUCKET_VERSIONING] = S3_VERSIONING_KEY,
};

Slice bucket_setting_key(BucketSetting setting) {
    return KEYS[setting];
}

BucketInfo bucket_info_of(const StreamConfig *config, int64_t created_ns) {
    BucketInfo info = {.name = bucket_of_object_stream(config->name), .created_ns = created_ns};

    for (BucketSetting setting = 0; setting < BUCKET_SETTINGS; setting++)
        info.settings[setting] = s3_metadata_get(config, bucket_setting_key(setting));
    return info;
}

void bucket_config_write(Buf *out, Slice bucket, int64_t replicas,
                         const Slice settings[BUCKET_SETTINGS]) {
    Arena *arena = arena_new_small();
    Buf chunks = {0}, descriptions = {0};

    object_subject_write(&chunks, bucket, OBJECT_CHUNK, LIT(">"));
    object_subject_write(&descriptions, bucket, OBJECT_META, LIT(">"));
    buf_append_char(out, '{');
    json_add_text(out, "name", bucket_object_stream(arena, bucket));
    json_add_list(out, "subjects", (Slice[]){buf_slice(&chunks), buf_slice(&descriptions)}, 2);
    json_add_u64(out, "num_replicas", (uint64_t)replicas);
    buf_append_lit(out, ",\"storage\":\"file\",\"discard\":\"new\",\"allow_rollup_hdrs\":true,"
                        "\"allow_direct\":true,\"metadata\":{");
    for (BucketSetting setting = 0; setting < BUCKET_SETTINGS; setting++)
        json_add_text_unless_empty(out, KEYS[setting].ptr, settings[setting]);
    buf_append_lit(out, "}}");
    buf_done(&chunks);
    buf_done(&descriptions);
    arena_free(arena);
}

void bucket_update_write(Buf *out, const StreamConfig *config, BucketSetting setting, Slice value) {
    StreamConfig changed = *config;
    MetaPair *pairs = arena_alloc(config->arena, (config->metadata_count + 1) * sizeof *pairs);

    changed.metadata = pairs;
    changed.metadata_count = 0;
    for (size_t i = 0; i < config->metadata_count; i++)
        if (!slice_starts_with(config->metadata[i].key, LIT(S3_METADATA_PREFIX)))
            pairs[changed.metadata_count++] = config->metadata[i];
    pairs[changed.metadata_count++] = (MetaPair){KEYS[setting], value};
    stream_config_write(out, &changed, false);
}
