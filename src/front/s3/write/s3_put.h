/* S3Put: stores a payload as the object request->key, for PutObject and for forms. */
#pragma once

#include "front/s3/s3_request.h"

typedef struct S3Put S3Put;

/* The payload is verified by s3_body_verify. then: after the commit; errors fail the request. NULL:
 * the user may not write, and the request has failed. */
S3Put *s3_put_begin(S3Request *request, const ObjectAttributes *attributes,
                    ObjectCondition condition, void (*then)(S3Request *, const ObjectInfo *));
/* As S3RequestOps.on_body: after false it calls s3_resume_body. */
bool s3_put_add(S3Put *put, ObjectChunk bytes);
void s3_put_finish(S3Put *put);
/* NULL-safe. Before the commit, what it has stored is removed. */
void s3_put_free(S3Put *put);
