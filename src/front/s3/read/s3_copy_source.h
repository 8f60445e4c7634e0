/* The source of CopyObject and UploadPartCopy. Both functions return false when they have failed
 * the request. */
#pragma once

#include "front/s3/s3_request.h"

typedef struct S3CopySource {
    ObjectAccess access; /* the request's, for the source's bucket */
    Slice key;
} S3CopySource;

/* "x-amz-copy-source". The results lie in the request's arena. The ObjectReader checks the
 * permission. */
bool s3_read_copy_source(S3Request *request, S3CopySource *out);
/* The "x-amz-copy-source-if-" headers. */
bool s3_check_copy_source(S3Request *request, const ObjectInfo *info);
