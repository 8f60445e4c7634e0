/* What all listings have in common: their numbers, and names that are encoded on request. The
 * readers return false when they have failed the request. */
#pragma once

#include "front/s3/s3_request.h"

/* The parameter "encoding-type". */
bool s3_read_encoding(S3Request *request, bool *out_is_url);
/* A parameter such as "max-keys": from 0 to 2^31 - 1, or `usual` if it is absent. */
bool s3_read_count(S3Request *request, Slice parameter, uint64_t usual, uint64_t *out_count);
/* Appends <element>name</element>. */
void s3_add_name(Buf *out, const char *element, Slice name, bool is_url);

/* Empty if it is absent. */
Slice s3_parameter_text(const S3Request *request, Slice name);
/* A continuation token holds the last name of a page. Without one, out_name stays as it is. */
bool s3_read_token(S3Request *request, Slice *out_name);
void s3_add_token(Buf *out, const char *element, Slice name);
