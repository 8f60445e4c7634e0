/* BucketUsage: what fills a bucket. Finding that out reads the last message of each key, or the
 * description of each object, and takes no memory for them. */
#pragma once

#include "admin/side.h"

typedef enum Share {
    SHARE_CURRENT, /* keys or objects */
    SHARE_OLD,
    SHARE_UPLOADS,
    SHARE_MARKERS,
    SHARE_UNKNOWN, /* entries that are damaged, or of a kind that this version does not know */
    SHARE_PAGES,   /* of large Redis collections */
    SHARES,
} Share;

typedef struct BucketUsage {
    uint64_t counts[SHARES], bytes[SHARES];
    uint64_t other_bytes; /* the rest of the size */
} BucketUsage;

/* info is that of a bucket's stream. False: the side's error is set. */
bool bucket_usage_read(Side *side, const json_t *info, BucketUsage *out_usage);
