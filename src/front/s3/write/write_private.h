/* The operations of write_operations.c. */
#pragma once

#include "front/s3/s3_request.h"

void s3_put_object(S3Request *request);
void s3_copy_object(S3Request *request);
void s3_delete_object(S3Request *request);
void s3_delete_objects(S3Request *request);
void s3_get_object_tagging(S3Request *request);
void s3_put_object_tagging(S3Request *request);
void s3_delete_object_tagging(S3Request *request);
void s3_list_object_annotations(S3Request *request);
void s3_get_object_acl(S3Request *request);
void s3_put_object_acl(S3Request *request);
