/* The operations on a bucket's policy. It is stored and returned as it was sent. */
#pragma once

#include "front/s3/s3_request.h"

void s3_get_bucket_policy(S3Request *request);
void s3_get_bucket_policy_status(S3Request *request);
void s3_put_bucket_policy(S3Request *request);
void s3_delete_bucket_policy(S3Request *request);
