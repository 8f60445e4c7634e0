/* The table of the operations of multipart uploads. */
#include "front/s3/upload/s3_upload.h"
#include "front/s3/write/s3_attributes.h"

const S3Operation S3_UPLOAD_OPERATIONS[] = {
    {"CreateMultipartUpload", S3_POST, S3_OBJECT, "uploads",
     .headers = S3_ATTRIBUTE_HEADERS " x-amz-checksum-algorithm x-amz-checksum-type",
     .start = s3_create_upload},
    {"UploadPart", S3_PUT, S3_OBJECT, "uploadId", .parameters = "partNumber",
     .start = s3_upload_part},
    {"UploadPartCopy", S3_PUT, S3_OBJECT, "uploadId", "x-amz-copy-source",
     .parameters = "partNumber", .headers = "x-amz-copy-source-if-* x-amz-copy-source-range",
     .start = s3_upload_part_copy},
    {"CompleteMultipartUpload", S3_POST, S3_OBJECT, "uploadId",
     .headers = "x-amz-checksum-type x-amz-mp-object-size", .start = s3_complete_upload},
    {"AbortMultipartUpload", S3_DELETE, S3_OBJECT, "uploadId", .start = s3_abort_upload},
    {"ListParts", S3_GET, S3_OBJECT, "uploadId",
     .parameters = "max-parts part-number-marker encoding-type", .start = s3_list_parts},
    {"ListMultipartUploads", S3_GET, S3_BUCKET, "uploads",
     .parameters = "delimiter encoding-type key-marker max-uploads prefix upload-id-marker",
     .start = s3_list_uploads},
    {0},
};
