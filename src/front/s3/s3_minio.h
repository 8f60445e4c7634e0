/* MinIO's own requests, which would otherwise be taken for those of a bucket. Its health checks
 * are answered, and the others are refused by name. */
#pragma once

#include "front/s3/s3_request.h"

/* NULL: it is none of them. They need no login. */
const S3Operation *s3_minio_operation(const S3Request *request);
