/* x-amz-server-side-encryption. Stores are encrypted as a whole or not at all, so the header is
 * accepted only where that gives what it asks for. */
#pragma once

#include "front/s3/s3_request.h"

/* headers: the request's, or the fields of a form. The response repeats an accepted header. False:
 * it has failed the request. */
bool s3_read_encryption(S3Request *request, ObjectPairs headers, bool *out_is_encrypted);
/* For the response to a read. */
void s3_add_encryption_header(S3Request *request, const ObjectInfo *info);
