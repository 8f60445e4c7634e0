/* What the login, the body and the form ask of each other. */
#pragma once

#include "front/s3/auth/aws_chunked.h"
#include "front/s3/s3_request.h"

/* What the chunks of the request's body are signed with, borrowed until the request ends. NULL: the
 * login has no secret to check them with. False: the request has no signature of version 4. */
bool s3_login_chunk_signing(const S3Request *request, const ChunkSigning **out_signing);

/* From now on the payload that operations verify is the form's file, whose digests are among its
 * fields. False: it has failed the request. */
bool s3_body_expect_file(S3Request *request, ObjectPairs fields);
