/* The keys of a stream's metadata that hold the settings (settings.h) of an S3 bucket. */
#pragma once

#include "stream/config/stream_config.h"

#define S3_METADATA_PREFIX "_holdwater.s3."
/* The bucket is being deleted (write/object/object_closing.h). A whole config can neither set nor
 * remove this key. */
#define S3_DELETING_KEY LIT(S3_METADATA_PREFIX "deleting")
/* catalog/bucket_settings.h checks these. */
#define S3_POLICY_KEY     LIT(S3_METADATA_PREFIX "policy")
#define S3_LIFECYCLE_KEY  LIT(S3_METADATA_PREFIX "lifecycle")
#define S3_VERSIONING_KEY LIT(S3_METADATA_PREFIX "versioning")

/* For an update with a whole config: drops the values of these keys. The config may have been saved
 * before a policy or a rule was deleted, and must not bring it back. It may begin versioning, which
 * is never deleted. True: a dropped value differs from that of old. */
bool s3_metadata_ignore_values(StreamConfig *config, const StreamConfig *old);
/* Empty: the key is not set. */
Slice s3_metadata_get(const StreamConfig *config, Slice key);
/* Copies key and value. An empty value removes the key. */
void s3_metadata_set(StreamConfig *config, Slice key, Slice value);

/* If an update ends a bucket's expiry or its discarding of old messages, config records when. */
void s3_metadata_note_lifted_limits(StreamConfig *config, const StreamConfig *old, int64_t now_ns);
/* Limits may have removed chunks of objects that were written up to this time. INT64_MAX: they
 * still do; INT64_MIN: the bucket never had such limits. */
int64_t s3_metadata_limited_until_ns(const StreamConfig *config);
