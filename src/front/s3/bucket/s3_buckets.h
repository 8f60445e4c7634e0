/* The operations that create, find, list and delete buckets. */
#pragma once

#include "front/s3/s3_request.h"

void s3_create_bucket(S3Request *request);
void s3_head_bucket(S3Request *request);
void s3_get_bucket_location(S3Request *request);
void s3_delete_bucket(S3Request *request);
void s3_list_buckets(S3Request *request);
