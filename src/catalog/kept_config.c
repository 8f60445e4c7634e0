#include "catalog/kept_config.h"

#include "base/log.h"
#include "base/slice_list.h"
#include "catalog/bucket_change.h"
#include "catalog/meta/min_replicas.h"
#include "catalog/meta/read_request.h"
#include "catalog/meta/reassign.h"
#include "catalog/meta/super_cluster.h"
#include "proto/headers.h"
#include "stream/call/restriction.h"
#include "stream/config/audit.h"
#include "stream/config/declared_config.h"
#include "stream/config/s3_metadata.h"
#include "stream/config/settings.h"

static void ignore_s3_values(const ApiCall *call, const StreamConfig *old, StreamConfig *config) {
    if (s3_metadata_ignore_values(config, old) && call->stage == API_ASKED)
        LOG_WARNING("update has other S3 settings than the bucket, and they are ignored",
                    "account=%.*s stream=%.*s next=\"set them through S3, or with the header "
                    "HW-Bucket-Key\"",
                    SLICE_ARG(account_name(call->account)), SLICE_ARG(old->name));
}

/* A tool that edits the stream's own config sends the key, and may scale it down. */
static void keep_replicas(const StreamConfig *old, StreamConfig *config) {
    if (s3_metadata_get(old, REPLICATED_KEY).len && !s3_metadata_get(config, REPLICATED_KEY).len &&
        config->num_replicas >= 0 && config->num_replicas < old->num_replicas)
        config->num_replicas = old->num_replicas;
}

/* As above, an update that has the key is such an edit. */
static void keep_edits(const StreamConfig *old, StreamConfig *config, RequestKind kind) {
    if (!slice_equal(s3_metadata_get(old, LIT(KEEP_EDITS_KEY)), LIT("true")) ||
        (kind == REQUEST_UPDATE && s3_metadata_get(config, LIT(KEEP_EDITS_KEY)).len))
        return;
    config->max_bytes = old->max_bytes;
    config->num_replicas = old->num_replicas;
    config->has_placement = old->has_placement;
    config->placement_cluster = arena_copy(config->arena, old->placement_cluster);
    config->placement_tags =
        slice_list_copy(config->arena, old->placement_tags, old->placement_tag_count);
    config->placement_tag_count = old->placement_tag_count;
}

/* A failover has changed the cluster that the request names. If the request may change the stream,
 * it moves it back. */
static void keep_failover(const ApiCall *call, const Asset *asset, StreamConfig *config) {
    const uint32_t former_home = asset->assignment.former_home;
    Slice why;

    if (!former_home || !config->placement_cluster.len || !asset->config->placement_cluster.len ||
        (call_is_update(call) && !header_get(call->headers, RESTRICT_TO_UNCHANGED, &why)))
        return;
    if (slice_equal(config->placement_cluster,
                    super_cluster_name_of(call->js->catalog, former_home)))
        config->placement_cluster = arena_copy(config->arena, asset->config->placement_cluster);
}

void kept_config_complete(const ApiCall *call, const Asset *existing, StreamConfig *config) {
    const StreamConfig *old = existing ? existing->config : NULL;
    const RequestKind kind = call_is_update(call) ? REQUEST_UPDATE : REQUEST_CREATE;
    const Slice *clusters = read_clusters_text(config);

    if (clusters && clusters->len == 0) /* without the key, the account's default would return */
        read_clusters_set(config, READ_REPLICAS_NONE);
    if (old) { /* these look at the settings that the request itself has */
        if (kind == REQUEST_UPDATE)
            ignore_s3_values(call, old, config);
        declared_config_keep(config, old);
        keep_replicas(old, config);
        keep_edits(old, config, kind);
        keep_failover(call, existing, config);
        read_request_keep_direct_gets(old, config, kind);
    }
    settings_keep(METADATA_OF(config), old ? old->metadata : NULL, old ? old->metadata_count : 0,
                  kind);
    s3_metadata_set(config, S3_DELETING_KEY,
                    old ? s3_metadata_get(old, S3_DELETING_KEY) : (Slice){0});
    audit_note_start(config, old, jetstream_now_ns(call->js));
    /* An older release may have changed the policy and left the key. */
    if (old && kind == REQUEST_CREATE && s3_metadata_get(old, LIT(EVICT_KEY)).len)
        config->discard = old->discard;
    else
        settings_apply_eviction(config);
    min_replicas_apply(call, existing, config);
}

void kept_config_log_replicas(const ApiCall *call, Asset *existing, int64_t asked,
                              const StreamConfig *config) {
    if (asked < 1 || asked >= config->num_replicas || (existing && existing->has_logged_replicas))
        return;
    if (existing)
        existing->has_logged_replicas = true;
    LOG_INFO("stream gets more replicas than asked for",
             "account=%.*s stream=%.*s request=%s asked=%lld replicas=%lld next=\"if a tool such "
             "as Terraform compares the two, let it ask for %lld\"",
             SLICE_ARG(account_name(call->account)), SLICE_ARG(config->name),
             existing ? "update" : "create", (long long)asked, (long long)config->num_replicas,
             (long long)config->num_replicas);
}

void kept_config_complete_one(const ApiCall *call, const StreamConfig *old, StreamConfig *config) {
    const Slice key = bucket_change_key(call);

    audit_note_start(config, old, jetstream_now_ns(call->js));
    if (slice_equal(key, LIT(EVICT_KEY)))
        settings_apply_eviction(config);
    if (!slice_equal(key, READ_REPLICAS_KEY))
        return;
    if (!s3_metadata_get(config, key).len)
        read_clusters_set(config, READ_REPLICAS_NONE);
    (void)read_request_add_defaults(call, config);
}

bool kept_config_is_as_created(const ApiCall *call, const StreamConfig *old,
                               const StreamConfig *config) {
    if (stream_config_equal(old, config))
        return true;
    if (!declared_config_is_marked(old))
        return false;
    DeclaredDifference difference = declared_config_compare(config, old);
    const bool agrees = difference.refused.len == 0;

    if (!agrees || difference.ignored.len)
        LOG_WARNING("create asks for more than the declared bucket has",
                    "account=%.*s stream=%.*s result=%s fields=%s next=\"set them with nats "
                    "stream edit, or take them out of the application\"",
                    SLICE_ARG(account_name(call->account)), SLICE_ARG(old->name),
                    agrees ? "ignored" : "refused",
                    buf_text(agrees ? &difference.ignored : &difference.refused));
    buf_done(&difference.refused);
    buf_done(&difference.ignored);
    return agrees;
}
