/* BucketInfo: a bucket as its stream's config describes it. */
#pragma once

#include "stream/config/stream_config.h"

/* What S3 keeps in the metadata of a bucket's stream. */
typedef enum BucketSetting {
    BUCKET_REGION,
    BUCKET_TAGS,
    BUCKET_CORS,
    BUCKET_POLICY,
    BUCKET_LIFECYCLE,
    BUCKET_VERSIONING,
    BUCKET_SETTINGS,
} BucketSetting;

enum { BUCKET_REGION_LEN_MAX = 64 };

typedef struct BucketInfo {
    Slice name; /* as NATS spells it */
    int64_t created_ns;
    Slice settings[BUCKET_SETTINGS]; /* empty: not set */
} BucketInfo;

/* In the metadata. */
Slice bucket_setting_key(BucketSetting setting);
/* Its texts lie in config. */
BucketInfo bucket_info_of(const StreamConfig *config, int64_t created_ns);

/* Appends the JSON of the config that NATS clients give an object store. */
void bucket_config_write(Buf *out, Slice bucket, int64_t replicas,
                         const Slice settings[BUCKET_SETTINGS]);
/* Appends the JSON of an update that changes one setting. It has the whole config, for a meta
 * leader that does not know BUCKET_KEY_HEADER, but no other setting. */
void bucket_update_write(Buf *out, const StreamConfig *config, BucketSetting setting, Slice value);
