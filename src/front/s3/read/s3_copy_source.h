/* The source of CopyObject and UploadPartCopy. The functions that return false have failed the
 * request. */
#pragma once

#include "front/s3/s3_request.h"
#include "object/read/object_reader.h"

typedef struct S3CopySource {
    ObjectAccess access; /* the request's, for the source's bucket */
    Slice bucket, key;   /* as the client spells them */
} S3CopySource;

/* "x-amz-copy-source". The results lie in the request's arena. The ObjectReader checks the
 * permission. */
bool s3_read_copy_source(S3Request *request, S3CopySource *out);
/* s3_fail_with, for a source that could not be opened: the error names it, not the target. */
void s3_fail_copy_source(S3Request *request, const S3CopySource *source, const ObjectReader *reader,
                         ObjectResult result);
/* The "x-amz-copy-source-if-" headers. The response then names the source's version. */
bool s3_check_copy_source(S3Request *request, const ObjectReader *reader, const ObjectInfo *info);
