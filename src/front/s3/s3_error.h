/* S3's errors. s3_error.def has the code, HTTP status and usual message of each. */
#pragma once

#include "base/slice.h"

typedef enum S3Error {
    S3_OK = 0,
#define S3_ERROR(code, status, message) S3_##code,
#include "front/s3/s3_error.def"
#undef S3_ERROR
    S3_ERRORS,
} S3Error;

/* "NoSuchKey" */
const char *s3_error_code(S3Error error);
unsigned s3_error_status(S3Error error);
const char *s3_error_message(S3Error error);
