/* What the operations of multipart uploads share. */
#pragma once

#include "front/s3/s3_request.h"
#include "object/upload/multipart.h"

/* The operations. */
void s3_create_upload(S3Request *request);
void s3_abort_upload(S3Request *request);
void s3_upload_part(S3Request *request);
void s3_upload_part_copy(S3Request *request);
void s3_complete_upload(S3Request *request);
void s3_list_parts(S3Request *request);
void s3_list_uploads(S3Request *request);

/* The request has the parameter uploadId. */
UploadName s3_upload_name(const S3Request *request);
void s3_upload_fail(S3Request *request, ObjectResult result);

/* The state of a request that waits for one Multipart; a larger state may begin with it. */
typedef struct S3Multipart {
    Multipart *multipart;
} S3Multipart;

/* Frees multipart when the request ends. NULL fails the request with AccessDenied. state NULL: the
 * request needs no other. */
void s3_await_multipart(S3Request *request, S3Multipart *state, Multipart *multipart);

/* "x-amz-checksum-type". False: the request has failed. */
bool s3_read_checksum_type(S3Request *request, bool *out_is_given, bool *out_is_composite);
/* "x-amz-checksum-crc32" and "ChecksumCRC32", in the turn's arena. */
Slice s3_checksum_header(const S3Request *request, DigestKind kind);
const char *s3_checksum_element(const S3Request *request, DigestKind kind);

/* Appends the MD5 in hexadecimal digits. */
void s3_write_part_etag(Buf *out, const UploadPart *part);
/* Appends LastModified, ETag and the checksum. */
void s3_add_part_elements(const S3Request *request, Buf *out, const UploadPart *part);
