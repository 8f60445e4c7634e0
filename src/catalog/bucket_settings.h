/* Checks the S3 settings in a bucket's config (config/s3_metadata.h), which NATS clients can write
 * too, and that of config/audit.h. The meta leader does this for every create, update and restore.
 */
#pragma once

#include "stream/call/call.h"
#include "stream/config/stream_config.h"

/* old: NULL for a new stream. */
ApiError bucket_settings_check(const ApiCall *call, const StreamConfig *config,
                               const StreamConfig *old);
/* This checks a restore. Data must not be held back by a policy that is not valid here, as under
 * another name or account, so config loses it, with a warning. */
ApiError bucket_settings_check_restored(const ApiCall *call, StreamConfig *config);
/* False: the cluster's level is too low to set that metadata key, as out_why explains. */
bool bucket_setting_has_level(const JetStream *js, Slice key, Buf *out_why);

/* Whether policies for "*" count in that account, by this server's configuration. */
bool bucket_may_be_public(const JetStream *js, const Account *account);
/* This works like bucket_may_be_public, and out_why explains a refusal. */
bool bucket_check_public(const JetStream *js, const Account *account, Buf *out_why);
/* Logs if the bucket has become public, or private again. old may be NULL. */
void bucket_log_public(Slice account, const StreamConfig *config, const StreamConfig *old);
