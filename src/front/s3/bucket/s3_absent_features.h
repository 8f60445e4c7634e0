/* The operations of absent_features.def, and the ACL, which is always the private one. */
#pragma once

#include "front/s3/s3_request.h"

void s3_get_absent_feature(S3Request *request);
void s3_delete_absent_feature(S3Request *request);
/* GetObjectRetention and GetObjectLegalHold. */
void s3_get_absent_lock(S3Request *request);
void s3_get_bucket_acl(S3Request *request);
void s3_put_bucket_acl(S3Request *request);
/* Accepts only an empty configuration. */
void s3_put_bucket_notification(S3Request *request);
