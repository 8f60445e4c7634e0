/* What the operations on a bucket share: the one BucketOp of their request. */
#pragma once

#include "front/s3/s3_request.h"
#include "object/bucket/bucket_ops.h"

/* A bucket that was created without a region has this one. */
#define S3_USUAL_REGION LIT("us-east-1")

typedef void S3BucketDone(S3Request *request, const BucketOp *op, ObjectResult result);

/* Lives as long as the request, whose ops and state it takes. */
BucketOp *s3_bucket_op(S3Request *request, S3BucketDone *done);
/* Fails the request with AccessDenied unless is_permitted, which it returns. */
bool s3_require(S3Request *request, bool is_permitted);
/* Calls then if the bucket exists and the user may read it, or for a PUT or DELETE configure it.
 * Else it fails the request. */
void s3_read_bucket(S3Request *request, void (*then)(S3Request *request, const BucketInfo *info));
/* This works like s3_read_bucket for a user with that right. */
void s3_read_bucket_for(S3Request *request, ObjectRight right,
                        void (*then)(S3Request *request, const BucketInfo *info));

/* s3_read_xml, if the user may configure the bucket. */
void s3_read_setting(S3Request *request, void (*then)(S3Request *, const struct XmlElement *root));
/* Stores one setting and responds with status. value lives as long as the request; an empty one
 * removes the setting. */
void s3_configure_bucket(S3Request *request, BucketSetting setting, Slice value, unsigned status);

static inline Slice s3_region_of(const BucketInfo *info) {
    return info->settings[BUCKET_REGION].len ? info->settings[BUCKET_REGION] : S3_USUAL_REGION;
}
