/* CORS at work: preflights, and the headers of responses to requests that have an Origin. */
#pragma once

#include "front/s3/s3_request.h"

/* For a request with an Origin and a bucket, after its login, also a failed one. It adds the
 * headers that the bucket's rules give, and then calls `then`, inside this call or later. A form
 * calls it again once it has logged in. */
void s3_cors_begin(S3Request *request, void (*then)(S3Request *request));
/* Whether the last s3_cors_begin has found a rule that allows the request. */
bool s3_cors_is_allowed(const S3Request *request);
/* When any request ends: `then` is not called any more. */
void s3_cors_end(S3Request *request);

/* The operation for OPTIONS. */
void s3_cors_preflight(S3Request *request);
