/* Bucket grants: the object buckets that an S3 key may use, as text: "photos:rw logs:r".
 *
 * A bucket may have its S3 name or its NATS name, which has "_" for each ".". */
#pragma once

#include "base/buf.h"

enum { BUCKET_GRANTS_BYTES_MAX = 4096 };

typedef enum BucketAccess {
    BUCKET_ACCESS_READ = 1,   /* r */
    BUCKET_ACCESS_WRITE = 2,  /* w */
    BUCKET_ACCESS_OWN = 4,    /* o */
    BUCKET_ACCESS_APPEND = 8, /* a: only writes that keep all versions */
} BucketAccess;

/* Names no bucket. Empty grants would stand for a key that is not limited to buckets. */
#define BUCKET_GRANTS_NONE LIT(":")

/* Bits of BucketAccess; 0: text is no access. */
unsigned bucket_access_parse(Slice text);

/* access: "r", "a", "ra", "w", "rw" or "rwo". False: grants is unchanged, and the reason is
 * appended to out_why. */
bool bucket_grants_add(Buf *grants, Slice bucket, Slice access, Buf *out_why);
/* Takes the first grant off *grants. False: there is none. */
bool bucket_grants_cut(Slice *grants, Slice *out_bucket, Slice *out_access);
/* Bits of BucketAccess; 0: the bucket is not named. O(length). */
unsigned bucket_grants_find(Slice grants, Slice bucket);
