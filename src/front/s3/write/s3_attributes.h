/* What the headers of a write say about its object. All return false when they have failed the
 * request. Results lie in its arena. */
#pragma once

#include "front/s3/s3_request.h"

/* For S3Operation.headers: what s3_read_attributes judges. */
#define S3_ATTRIBUTE_HEADERS                                                                       \
    "x-amz-meta-* x-amz-tagging x-amz-acl x-amz-storage-class "                                    \
    "x-amz-bypass-governance-retention"

/* headers: the request's, or the fields of a form. */
bool s3_read_attributes(S3Request *request, ObjectPairs headers, ObjectAttributes *out);
/* If-Match and If-None-Match. */
bool s3_read_condition(S3Request *request, ObjectCondition *out);
