/* What a request's head is about: its bucket, key and parameters. No I/O. */
#pragma once

#include "front/s3/s3_parser.h"

/* A request beyond one of these is refused. */
enum { S3_KEY_BYTES_MAX = 1024, S3_PARAMETERS_MAX = 256 };

/* Sets the fields of request from method to length, and access.bucket, in its arena. domain: in
 * lower case, or empty. Keys are taken as sent: "a//b" and "a/../b" are keys of their own. */
S3Fault s3_target_parse(S3Request *request, const S3Head *head, Slice domain);
