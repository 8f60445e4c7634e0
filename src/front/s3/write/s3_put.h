/* S3Put: stores a payload as the object request->key, for PutObject and for forms. */
#pragma once

#include "front/s3/s3_request.h"

/* This bounds one PUT, form or copy. A larger object takes a multipart upload. */
#define S3_PUT_BYTES_MAX ((uint64_t)5 * 1024 * 1024 * 1024)

typedef struct S3Put S3Put;

/* The payload is verified by s3_body_verify. then: after the commit; errors fail the request. NULL:
 * the key is invalid or the user may not write, and the request has failed. What attributes and
 * condition point to lives as long as the request. */
S3Put *s3_put_begin(S3Request *request, const ObjectAttributes *attributes,
                    ObjectCondition condition, void (*then)(S3Request *, const ObjectInfo *));
/* Calls s3_read_body. For a large body it first asks the bucket's leader whether it would be
 * refused. */
void s3_put_read_body(S3Put *put);
/* As S3RequestOps.on_body: after false it calls s3_resume_body. */
bool s3_put_add(S3Put *put, ObjectChunk bytes);
void s3_put_finish(S3Put *put);
/* NULL-safe. Before the commit, what it has stored is removed. */
void s3_put_free(S3Put *put);

/* Adds the ETag and the checksum of a stored object to the response. */
void s3_put_add_headers(S3Request *request, const ObjectInfo *info);
