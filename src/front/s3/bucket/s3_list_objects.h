/* The three listings of a bucket's objects. */
#pragma once

#include "front/s3/s3_request.h"

void s3_list_objects(S3Request *request);
void s3_list_objects_v2(S3Request *request);
/* Each object has the one version "null". */
void s3_list_object_versions(S3Request *request);
