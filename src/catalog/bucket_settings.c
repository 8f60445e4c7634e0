#include "catalog/bucket_settings.h"

#include "base/log.h"
#include "catalog/catalog_private.h"
#include "proto/bucket.h"
#include "stream/client/requests.h"
#include "stream/config/audit.h"
#include "stream/config/bucket_policy.h"
#include "stream/config/lifecycle_rules.h"
#include "stream/config/s3_metadata.h"
#include "stream/config/versioning.h"

static bool has_new_value(const StreamConfig *config, const StreamConfig *old, Slice key) {
    const Slice value = s3_metadata_get(config, key);
    return value.len && !(old && slice_equal(value, s3_metadata_get(old, key)));
}

/* ---- policies ---- */

bool bucket_may_be_public(const JetStream *js, const Account *account) {
    return slice_equal(js->options->s3_port.public_account, account_name(account));
}

bool bucket_check_public(const JetStream *js, const Account *account, Buf *out_why) {
    if (bucket_may_be_public(js, account))
        return true;
    buf_printf(out_why,
               "A policy for \"*\" needs s3 { public_account: \"%.*s\" } on every server "
               "with an S3 port.",
               SLICE_ARG(account_name(account)));
    return false;
}

/* A meta leader without an S3 port does not know the public account. Each port checks it again for
 * each request. */
static bool check_policy(const ApiCall *call, const StreamConfig *config, const StreamConfig *old,
                         Buf *out_why) {
    const BucketPolicy *policy;

    if (!has_new_value(config, old, S3_POLICY_KEY))
        return true;
    if (bucket_policy_parse(s3_metadata_get(config, S3_POLICY_KEY), account_name(call->account),
                            bucket_of_object_stream(config->name), api_arena(call), &policy,
                            out_why) != POLICY_VALID)
        return false;
    return !bucket_policy_is_public(policy) || !call->js->options->s3_port.exists ||
           bucket_check_public(call->js, call->account, out_why);
}

static bool is_public(Slice account, const StreamConfig *config) {
    const Slice json = config ? s3_metadata_get(config, S3_POLICY_KEY) : (Slice){0};

    if (json.len == 0 || !bucket_is_object_stream(config->name))
        return false;
    Arena *arena = arena_new_small();
    const bool result = bucket_policy_is_public(
        bucket_policy_load(json, account, bucket_of_object_stream(config->name), arena));
    arena_free(arena);
    return result;
}

void bucket_log_public(Slice account, const StreamConfig *config, const StreamConfig *old) {
    const bool is_public_now = is_public(account, config);

    if (is_public_now != is_public(account, old))
        LOG_INFO(is_public_now ? "bucket is public: its policy allows S3 requests without a key"
                               : "bucket is no longer public",
                 "account=%.*s stream=%.*s", SLICE_ARG(account), SLICE_ARG(config->name));
}

/* ---- authors ---- */

/* A mirror keeps its origin's headers. That of another account or domain cannot be checked here. */
static bool mirrors_unaudited(const ApiCall *call, const StreamConfig *config) {
    if (!config->has_mirror || config->mirror.has_external)
        return false;
    const Asset *origin =
        catalog_find(call->js->catalog, account_name(call->account), config->mirror.name);
    return origin && !audit_is_on(origin->config);
}

static ApiError check_audit(const ApiCall *call, const StreamConfig *config,
                            const StreamConfig *old) {
    Buf why = {0};

    if (!has_new_value(config, old, LIT(AUDIT_KEY)) ||
        slice_equal(s3_metadata_get(config, LIT(AUDIT_KEY)), LIT("false")))
        return API_OK;
    if (!audit_is_on(config)) {
        buf_append_lit(&why, "must be true or false");
    } else if (!jetstream_has_level(call->js, INTEGRITY_LEVEL)) {
        buf_append_lit(&why, "needs ");
        jetstream_write_missing_level(call->js, INTEGRITY_LEVEL, &why);
    } else if (mirrors_unaudited(call, config)) {
        buf_append_lit(&why, "must be set on the mirror's origin first");
    } else {
        return API_OK;
    }
    const Slice text = turn_printf(call->home, "stream metadata " AUDIT_KEY " %s", buf_text(&why));
    buf_done(&why);
    return api_error_with(api_arena(call), JSStreamInvalidConfigF, text);
}

/* ---- all settings ---- */

static bool check_lifecycle(const ApiCall *call, const StreamConfig *config,
                            const StreamConfig *old, Buf *out_why) {
    LifecycleRules rules;

    if (!has_new_value(config, old, S3_LIFECYCLE_KEY))
        return true;
    const RuleFault fault =
        lifecycle_rules_parse(s3_metadata_get(config, S3_LIFECYCLE_KEY), api_arena(call), &rules);
    buf_append(out_why, slice_of_text(fault.why));
    return !fault.why;
}

static bool check_versioning(const ApiCall *call, const StreamConfig *config,
                             const StreamConfig *old, Buf *out_why) {
    return versioning_check(config, old, out_why);
}

/* Each of these keys needs BUCKET_SETTINGS_LEVEL. Its check sees every config of a bucket. */
static const struct {
    Slice key;
    bool (*check)(const ApiCall *call, const StreamConfig *config, const StreamConfig *old,
                  Buf *out_why);
} CHECKS[] = {
    {S3_POLICY_KEY, check_policy},
    {S3_LIFECYCLE_KEY, check_lifecycle},
    {S3_VERSIONING_KEY, check_versioning},
};
enum { CHECK_COUNT = sizeof CHECKS / sizeof CHECKS[0] };

bool bucket_setting_has_level(const JetStream *js, Slice key, Buf *out_why) {
    for (size_t i = 0; i < CHECK_COUNT; i++) {
        if (!slice_equal(CHECKS[i].key, key) || jetstream_has_level(js, BUCKET_SETTINGS_LEVEL))
            continue;
        buf_printf(out_why, "A bucket's %s needs ",
                   CHECKS[i].key.ptr + LIT(S3_METADATA_PREFIX).len);
        jetstream_write_missing_level(js, BUCKET_SETTINGS_LEVEL, out_why);
        return false;
    }
    return true;
}

ApiError bucket_settings_check(const ApiCall *call, const StreamConfig *config,
                               const StreamConfig *old) {
    ApiError error = check_audit(call, config, old);
    Buf why = {0};

    if (!bucket_is_object_stream(config->name))
        return error;
    for (size_t i = 0; i < CHECK_COUNT && !api_failed(error); i++) {
        const Slice key = CHECKS[i].key;
        if ((has_new_value(config, old, key) && !bucket_setting_has_level(call->js, key, &why)) ||
            !CHECKS[i].check(call, config, old, &why))
            error =
                api_error_with(api_arena(call), JSStreamInvalidConfigF,
                               turn_printf(call->home, "%.*s: %s", SLICE_ARG(key), buf_text(&why)));
    }
    buf_done(&why);
    return error;
}

ApiError bucket_settings_check_restored(const ApiCall *call, StreamConfig *config) {
    Buf why = {0};

    if (bucket_is_object_stream(config->name) && !check_policy(call, config, NULL, &why)) {
        LOG_WARNING("bucket is restored without its policy",
                    "account=%.*s stream=%.*s next=\"set a new policy if it needs one\" reason=%s",
                    SLICE_ARG(account_name(call->account)), SLICE_ARG(config->name),
                    buf_text(&why));
        s3_metadata_set(config, S3_POLICY_KEY, (Slice){0});
    }
    buf_done(&why);
    return bucket_settings_check(call, config, NULL);
}
