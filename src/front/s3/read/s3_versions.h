/* Version ids and expiry in requests and responses. */
#pragma once

#include "front/s3/s3_request.h"

/* False: it is no version id, and the request has failed. */
bool s3_read_version(S3Request *request, Slice text, uint64_t *out_id);
/* This reads the parameter versionId likewise, if there is one. It sets request->access.version. */
bool s3_check_version_parameter(S3Request *request);

/* x-amz-version-id and x-amz-delete-marker, where they apply. */
void s3_add_version_headers(S3Request *request, const ObjectReport *report);
/* x-amz-expiration. */
void s3_add_expiration_header(S3Request *request, const ObjectReport *report);
/* Both, for an object that was just written. */
void s3_add_written_headers(S3Request *request, const ObjectReport *report);
/* x-amz-abort-date and x-amz-abort-rule-id of a multipart upload. */
void s3_add_abort_headers(S3Request *request, const ObjectReport *report);

/* s3_fail_with, which tells a missing key from a missing version and from a delete marker. */
void s3_fail_version(S3Request *request, ObjectResult result, const ObjectReport *report);
