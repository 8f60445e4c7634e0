/* The operations on a bucket's lifecycle rules and versioning. */
#pragma once

#include "front/s3/s3_request.h"

#define S3_TRANSITION_HEADER "x-amz-transition-default-minimum-object-size"

void s3_get_bucket_lifecycle(S3Request *request);
void s3_put_bucket_lifecycle(S3Request *request);
void s3_delete_bucket_lifecycle(S3Request *request);
void s3_get_bucket_versioning(S3Request *request);
void s3_put_bucket_versioning(S3Request *request);
