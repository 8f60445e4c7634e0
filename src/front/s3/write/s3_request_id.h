/* What a request has in common with its retries, through whichever server they come. */
#pragma once

#include "front/s3/s3_request.h"

/* For ObjectAccess.request_id, in the request's arena. Empty: the request reads, or has no id. */
Slice s3_request_id(const S3Request *request);
