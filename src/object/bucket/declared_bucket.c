#include "object/bucket/declared_bucket.h"

#include "base/assert.h"
#include "object/bucket/bucket_info.h"
#include "proto/bucket.h"
#include "proto/json_members.h"
#include "proto/timefmt.h"
#include "stream/config/bucket_policy.h"
#include "stream/config/declared_config.h"
#include "stream/config/lifecycle_rules.h"
#include "stream/config/s3_metadata.h"
#include "stream/config/settings.h"
#include "stream/config/versioning.h"

DeclaredBucket declared_bucket_copy(const DeclaredBucket *bucket, Arena *arena) {
    DeclaredBucket copy = *bucket;

    copy.account = arena_copy(arena, bucket->account);
    copy.name = arena_copy(arena, bucket->name);
    copy.public_keys = arena_copy(arena, bucket->public_keys);
    return copy;
}

Slice declared_bucket_stream(const DeclaredBucket *bucket, Arena *arena) {
    return (bucket->is_kv ? bucket_kv_stream : bucket_object_stream)(arena, bucket->name);
}

/* ---- the config ---- */

/* As nats.go creates it, and with TTLs for single keys. */
static void write_kv_config(Buf *out, const DeclaredBucket *bucket, int64_t replicas) {
    Arena *arena = arena_new_small();
    const Slice subject = bucket_kv_subject(arena, bucket->name, LIT(">"));

    buf_append_char(out, '{');
    json_add_text(out, "name", declared_bucket_stream(bucket, arena));
    json_add_list(out, "subjects", &subject, 1);
    json_add_u64(out, "num_replicas", (uint64_t)replicas);
    json_add_u64(out, "max_msgs_per_subject", (uint64_t)bucket->history);
    json_add_u64(out, "max_age", (uint64_t)bucket->ttl_ns);
    buf_append_lit(out, ",\"storage\":\"file\",\"discard\":\"new\",\"allow_rollup_hdrs\":true,"
                        "\"deny_delete\":true,\"allow_direct\":true,\"allow_msg_ttl\":true}");
    arena_free(arena);
}

static void write_policy(Buf *out, const DeclaredBucket *bucket) {
    Buf resource = {0};

    buf_printf(&resource, "arn:aws:s3:::%.*s/%.*s", SLICE_ARG(bucket->name),
               SLICE_ARG(bucket->public_keys));
    buf_append_lit(out, "{\"Version\":\"2012-10-17\",\"Statement\":[{\"Effect\":\"Allow\","
                        "\"Principal\":{\"AWS\":[\"*\"]},\"Action\":[\"s3:GetObject\"]");
    json_add_list(out, "Resource", (Slice[]){buf_slice(&resource)}, 1);
    buf_append_lit(out, "}]}");
    buf_done(&resource);
}

/* With versions, expiry only adds a delete marker, so noncurrent versions must expire too. */
static void write_lifecycle(Buf *out, const DeclaredBucket *bucket) {
    const uint64_t days = (uint64_t)(bucket->ttl_ns / LIFECYCLE_DAY_NS);
    LifecycleRule rule = {
        .id = LIT("ttl"), .days = days, .noncurrent_days = bucket->has_versions ? days : 0};

    lifecycle_rules_write(out, &(LifecycleRules){&rule, 1});
}

static void write_object_config(Buf *out, const DeclaredBucket *bucket, int64_t replicas) {
    Buf policy = {0}, lifecycle = {0};

    if (bucket->public_keys.len)
        write_policy(&policy, bucket);
    if (bucket->ttl_ns)
        write_lifecycle(&lifecycle, bucket);
    const Slice settings[BUCKET_SETTINGS] = {
        [BUCKET_POLICY] = buf_slice(&policy),
        [BUCKET_LIFECYCLE] = buf_slice(&lifecycle),
        [BUCKET_VERSIONING] = bucket->has_versions ? LIT("Enabled") : LIT(""),
    };
    bucket_config_write(out, bucket->name, replicas, settings);
    buf_done(&policy);
    buf_done(&lifecycle);
}

void declared_bucket_write_config(Buf *out, const DeclaredBucket *bucket, int64_t replicas) {
    Buf usual = {0};
    StreamConfig *config;

    (bucket->is_kv ? write_kv_config : write_object_config)(&usual, bucket, replicas);
    const Status status = stream_config_parse_stored(buf_slice(&usual), &config);
    ASSERT(status == OK);
    config->max_bytes = bucket->max_bytes;
    config->subject_delete_marker_ttl_ns = bucket->marker_ttl_ns;
    s3_metadata_set(config, DECLARED_KEY, LIT("true"));
    s3_metadata_set(config, LIT(EVICT_KEY), bucket->evicts ? LIT("true") : LIT(""));
    s3_metadata_set(config, LIT(BACKUP_KEY), bucket->has_backups_off ? LIT("false") : LIT(""));
    settings_apply_eviction(config);
    stream_config_write(out, config, false);
    stream_config_free(config);
    buf_done(&usual);
}

/* ---- differences ---- */

static void write_object_differences(Buf *out, const DeclaredBucket *bucket,
                                     const StreamConfig *config, Arena *arena) {
    const BucketPolicy *policy = bucket_policy_load(s3_metadata_get(config, S3_POLICY_KEY),
                                                    bucket->account, bucket->name, arena);

    if (bucket->has_versions != (versioning_of(config) == VERSIONING_ENABLED))
        buf_printf(out, ", versions are %s", bucket->has_versions ? "off" : "on");
    if (bucket_policy_is_public(policy) != (bucket->public_keys.len > 0))
        buf_printf(out, ", it is %s", bucket->public_keys.len ? "not public" : "public");
    else if (!bucket_policy_publishes_only(policy, bucket->public_keys))
        buf_append_lit(out, ", its policy gives other public access");
}

static void write_other_time(Buf *out, const char *option, int64_t declared_ns, int64_t has_ns) {
    if (has_ns == declared_ns)
        return;
    buf_printf(out, has_ns ? ", its %s is " : ", it has no %s", option);
    if (has_ns)
        duration_write(out, has_ns);
}

void declared_bucket_write_differences(Buf *out, const DeclaredBucket *bucket,
                                       const StreamConfig *config) {
    Arena *arena = arena_new_small();
    Buf list = {0};

    if (!bucket->is_kv)
        write_object_differences(&list, bucket, config, arena);
    else if (config->max_msgs_per_subject != bucket->history)
        buf_printf(&list, ", its history is %lld", (long long)config->max_msgs_per_subject);
    write_other_time(&list, "ttl", bucket->ttl_ns, declared_config_ttl_ns(config));
    if (bucket->marker_ttl_ns)
        write_other_time(&list, "marker_ttl", bucket->marker_ttl_ns,
                         config->subject_delete_marker_ttl_ns);
    if (bucket->max_bytes && config->max_bytes <= 0)
        buf_append_lit(&list, ", it has no max_bytes");
    else if (bucket->max_bytes && config->max_bytes != bucket->max_bytes)
        buf_printf(&list, ", its max_bytes is %lld", (long long)config->max_bytes);
    if (bucket->evicts && config->discard != DISCARD_OLD)
        buf_append_lit(&list, ", it does not evict");
    if (bucket->has_backups_off && settings_want_backups(config))
        buf_append_lit(&list, ", its backups are on");
    buf_append(out, slice_from_at(buf_slice(&list), strlen(", ")));
    buf_done(&list);
    arena_free(arena);
}
