/* The table of the operations on buckets. */
#include "front/s3/bucket/s3_absent_features.h"
#include "front/s3/bucket/s3_bucket_policy.h"
#include "front/s3/bucket/s3_bucket_settings.h"
#include "front/s3/bucket/s3_buckets.h"
#include "front/s3/bucket/s3_cors.h"
#include "front/s3/bucket/s3_lifecycle.h"
#include "front/s3/bucket/s3_list_objects.h"

#define LIST_PARAMETERS "prefix delimiter max-keys encoding-type "
/* It asks for the RestoreStatus, which only archived objects have. */
#define LIST_HEADERS "x-amz-optional-object-attributes"

const S3Operation S3_BUCKET_OPERATIONS[] = {
    {"ListObjectsV2", S3_GET, S3_BUCKET, "list-type",
     .parameters = LIST_PARAMETERS "continuation-token start-after fetch-owner",
     .headers = LIST_HEADERS, .start = s3_list_objects_v2},
    {"ListObjects", S3_GET, S3_BUCKET, .parameters = LIST_PARAMETERS "marker",
     .headers = LIST_HEADERS, .start = s3_list_objects},
    {"ListObjectVersions", S3_GET, S3_BUCKET, "versions",
     .parameters = LIST_PARAMETERS "key-marker version-id-marker", .headers = LIST_HEADERS,
     .start = s3_list_object_versions},

    {"ListBuckets", S3_GET, S3_SERVICE,
     .parameters = "prefix max-buckets continuation-token bucket-region", .start = s3_list_buckets},
    {"CreateBucket", S3_PUT, S3_BUCKET,
     .headers = "x-amz-acl x-amz-bucket-object-lock-enabled x-amz-object-ownership "
                "x-amz-bucket-namespace",
     .start = s3_create_bucket},
    {"HeadBucket", S3_HEAD, S3_BUCKET, .start = s3_head_bucket},
    {"DeleteBucket", S3_DELETE, S3_BUCKET, .start = s3_delete_bucket},
    {"GetBucketLocation", S3_GET, S3_BUCKET, "location", .start = s3_get_bucket_location},

    {"GetBucketTagging", S3_GET, S3_BUCKET, "tagging", .start = s3_get_bucket_tagging},
    {"PutBucketTagging", S3_PUT, S3_BUCKET, "tagging", .start = s3_put_bucket_tagging},
    {"DeleteBucketTagging", S3_DELETE, S3_BUCKET, "tagging", .start = s3_delete_bucket_tagging},
    {"GetBucketLifecycleConfiguration", S3_GET, S3_BUCKET, "lifecycle",
     .start = s3_get_bucket_lifecycle},
    {"PutBucketLifecycleConfiguration", S3_PUT, S3_BUCKET, "lifecycle",
     .headers = S3_TRANSITION_HEADER, .start = s3_put_bucket_lifecycle},
    {"DeleteBucketLifecycle", S3_DELETE, S3_BUCKET, "lifecycle",
     .start = s3_delete_bucket_lifecycle},
    {"GetBucketVersioning", S3_GET, S3_BUCKET, "versioning", .start = s3_get_bucket_versioning},
    {"PutBucketVersioning", S3_PUT, S3_BUCKET, "versioning", .start = s3_put_bucket_versioning},
    {"GetBucketCors", S3_GET, S3_BUCKET, "cors", .start = s3_get_bucket_cors},
    {"PutBucketCors", S3_PUT, S3_BUCKET, "cors", .start = s3_put_bucket_cors},
    {"DeleteBucketCors", S3_DELETE, S3_BUCKET, "cors", .start = s3_delete_bucket_cors},
    {"Preflight", S3_OPTIONS, S3_BUCKET, .authenticates_itself = true, .start = s3_cors_preflight},
    {"Preflight", S3_OPTIONS, S3_OBJECT, .authenticates_itself = true, .start = s3_cors_preflight},

    {"GetBucketPolicy", S3_GET, S3_BUCKET, "policy", .start = s3_get_bucket_policy},
    {"GetBucketPolicyStatus", S3_GET, S3_BUCKET, "policyStatus",
     .start = s3_get_bucket_policy_status},
    {"PutBucketPolicy", S3_PUT, S3_BUCKET, "policy",
     .headers = "x-amz-confirm-remove-self-bucket-access", .start = s3_put_bucket_policy},
    {"DeleteBucketPolicy", S3_DELETE, S3_BUCKET, "policy", .start = s3_delete_bucket_policy},
    {"GetBucketAcl", S3_GET, S3_BUCKET, "acl", .start = s3_get_bucket_acl},
    {"PutBucketAcl", S3_PUT, S3_BUCKET, "acl", .headers = "x-amz-acl", .start = s3_put_bucket_acl},
    {"PutBucketNotificationConfiguration", S3_PUT, S3_BUCKET, "notification",
     .headers = "x-amz-skip-destination-validation", .start = s3_put_bucket_notification},
    {"GetObjectRetention", S3_GET, S3_OBJECT, "retention", .parameters = "versionId",
     .start = s3_get_absent_lock},
    {"GetObjectLegalHold", S3_GET, S3_OBJECT, "legal-hold", .parameters = "versionId",
     .start = s3_get_absent_lock},
#define ABSENT_GET(operation, subresource, listed)                                                 \
    {operation, S3_GET, S3_BUCKET, subresource, NULL, listed, .start = s3_get_absent_feature},
#define ABSENT_XML(operation, subresource, root, content) ABSENT_GET(#operation, subresource, NULL)
#define ABSENT_ERROR(operation, subresource, error)       ABSENT_GET(#operation, subresource, NULL)
#define ABSENT_LIST(operation, subresource, root)                                                  \
    ABSENT_GET(#operation, subresource, "continuation-token")
#define ABSENT_DELETE(operation, subresource)                                                      \
    {#operation, S3_DELETE, S3_BUCKET, subresource, .start = s3_delete_absent_feature},
#include "front/s3/bucket/absent_features.def"
    {0},
};
