/* What the operations that read objects share. */
#pragma once

#include "front/s3/read/s3_conditions.h"
#include "front/s3/read/s3_versions.h"
#include "front/s3/s3_request.h"

/* ---- s3_get.c, s3_get_attributes.c: the operations ---- */

/* GetObject and HeadObject. */
void s3_get_object(S3Request *request);
void s3_get_object_attributes(S3Request *request);

/* ---- s3_read.c: checks. After false the request has its response. ---- */

void s3_fail_argument(S3Request *request, const char *name, Slice value, const char *message);
/* prefix: what stands before the name of the condition's header. */
void s3_fail_condition(S3Request *request, const char *prefix, S3Verdict verdict);
/* If-Match and its kin: 412 or 304. */
bool s3_check_conditions(S3Request *request, const ObjectInfo *info);

/* ---- s3_object_headers.c ---- */

/* The "response-" parameters are allowed. False: the request has failed. */
bool s3_check_overrides(S3Request *request);
/* What a 304 has: ETag, Last-Modified, Cache-Control and Expires. */
void s3_add_cache_headers(S3Request *request, const ObjectInfo *info);
/* Those, Content-Type and its kin, and the metadata. */
void s3_add_object_headers(S3Request *request, const ObjectInfo *info);
/* value: of the object or one of its parts. Adds nothing if it is empty. */
void s3_add_checksum_headers(S3Request *request, const ObjectChecksum *checksum, Slice value);
void s3_add_number_header(S3Request *request, Slice name, uint64_t number);

static inline Slice s3_checksum_type(const ObjectChecksum *checksum) {
    return checksum->is_composite ? LIT("COMPOSITE") : LIT("FULL_OBJECT");
}
