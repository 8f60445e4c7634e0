/* S3Body: what the head of a request says about its payload, the aws-chunked framing with its
 * signatures, and the digests that the payload has to match. */
#pragma once

#include "front/s3/s3_request.h"

/* For the connection, after the login. Sets request->body, and corrects the length. These three
 * return false when they have failed the request. */
bool s3_body_begin(S3Request *request);
/* Takes bytes of HTTP's body from *from, and moves it on. out_payload: a part of them, maybe empty.
 */
bool s3_body_decode(S3Request *request, Slice *from, Slice *out_payload);
/* HTTP's body has ended. */
bool s3_body_end(S3Request *request);
void s3_body_free(struct S3Body *body);

/* For operations: the digests that s3_body_verify needs. */
DigestSet s3_body_digests(const S3Request *request);
/* The kind of its "x-amz-checksum-" header or trailer, or DIGEST_NONE. */
DigestKind s3_body_checksum(const S3Request *request);
/* After on_body_end, before anything is committed. False: it has failed the request. */
bool s3_body_verify(S3Request *request, const Digests *actual);
