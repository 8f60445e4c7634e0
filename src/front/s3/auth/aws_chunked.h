/* AwsChunked: decodes the aws-chunked framing of a body as it arrives, and verifies its signatures.
 * It buffers only lines, so it hands on the bytes of a chunk before that chunk's signature is
 * verified: nothing may be committed before aws_chunked_end. No I/O.
 *
 *     <hex length>[;chunk-signature=<signature>] CRLF <bytes> CRLF     for each chunk
 *     0[;chunk-signature=<signature>] CRLF
 *     [<name>:<value> CRLF [x-amz-trailer-signature:<signature> CRLF]]
 *     CRLF */
#pragma once

#include "front/s3/auth/signing.h"
#include "front/s3/s3_fault.h"

/* This bounds the line before a chunk, and all that follows the last one. More is a fault. */
enum { AWS_CHUNKED_LINE_BYTES_MAX = 1024 };

/* Each signature covers the one before it, beginning with that of the request. */
typedef struct ChunkSigning {
    SigningKey4 key;
    Slice time, scope, request_signature;
} ChunkSigning;

typedef struct AwsChunked AwsChunked;

/* Keeps signing; NULL: signatures are not checked. */
AwsChunked *aws_chunked_new(const ChunkSigning *signing);
/* NULL-safe. */
void aws_chunked_free(AwsChunked *decoder);
/* Takes bytes from *from, at least one unless it is empty, and moves it on. out_payload: a part of
 * them, maybe empty. After a fault the decoder may only be freed. */
S3Fault aws_chunked_decode(AwsChunked *decoder, Slice *from, Slice *out_payload);
/* The input has ended. The trailer's name is empty if there is none; both are borrowed. */
S3Fault aws_chunked_end(AwsChunked *decoder, Slice *out_trailer_name, Slice *out_trailer_value);
