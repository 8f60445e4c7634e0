/* The table of the operations that write objects. */
#include "front/s3/write/s3_attributes.h"
#include "front/s3/write/write_private.h"

#define COPY_HEADERS                                                                               \
    S3_ATTRIBUTE_HEADERS " x-amz-checksum-algorithm x-amz-metadata-directive "                     \
                         "x-amz-tagging-directive x-amz-object-annotation-directive "              \
                         "x-amz-copy-source-if-*"
#define BYPASS_HEADER "x-amz-bypass-governance-retention"

const S3Operation S3_WRITE_OPERATIONS[] = {
    {"PutObject", S3_PUT, S3_OBJECT, .headers = S3_ATTRIBUTE_HEADERS " x-amz-checksum-algorithm",
     .start = s3_put_object},
    {"CopyObject", S3_PUT, S3_OBJECT, .selector_header = "x-amz-copy-source",
     .headers = COPY_HEADERS, .start = s3_copy_object},
    {"DeleteObject", S3_DELETE, S3_OBJECT, .parameters = "versionId", .headers = BYPASS_HEADER,
     .start = s3_delete_object},
    {"DeleteObjects", S3_POST, S3_BUCKET, "delete", .headers = BYPASS_HEADER,
     .start = s3_delete_objects},
    {"GetObjectTagging", S3_GET, S3_OBJECT, "tagging", .parameters = "versionId",
     .start = s3_get_object_tagging},
    {"PutObjectTagging", S3_PUT, S3_OBJECT, "tagging", .parameters = "versionId",
     .start = s3_put_object_tagging},
    {"DeleteObjectTagging", S3_DELETE, S3_OBJECT, "tagging", .parameters = "versionId",
     .start = s3_delete_object_tagging},
    {"ListObjectAnnotations", S3_GET, S3_OBJECT, "annotation", .parameters = "versionId",
     .start = s3_list_object_annotations},
    {"GetObjectAcl", S3_GET, S3_OBJECT, "acl", .parameters = "versionId",
     .start = s3_get_object_acl},
    {"PutObjectAcl", S3_PUT, S3_OBJECT, "acl", .parameters = "versionId", .headers = "x-amz-acl",
     .start = s3_put_object_acl},
    {0},
};
