/* The table of the operations that read objects. */
#include "front/s3/read/s3_read.h"

#define GET_PARAMETERS "partNumber versionId response-*"

const S3Operation S3_READ_OPERATIONS[] = {
    {"GetObject", S3_GET, S3_OBJECT, .parameters = GET_PARAMETERS, .headers = "x-amz-checksum-mode",
     .start = s3_get_object},
    {"HeadObject", S3_HEAD, S3_OBJECT, .parameters = GET_PARAMETERS,
     .headers = "x-amz-checksum-mode", .start = s3_get_object},
    {"GetObjectAttributes", S3_GET, S3_OBJECT, .selector = "attributes", .parameters = "versionId",
     .headers = "x-amz-object-attributes x-amz-max-parts x-amz-part-number-marker",
     .start = s3_get_object_attributes},
    {0},
};
