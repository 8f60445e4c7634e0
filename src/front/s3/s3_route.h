/* Finds the operation of a request, and what it asks for that the operation does not do. No I/O. */
#pragma once

#include "front/s3/s3_request.h"

typedef struct S3Route {
    const S3Operation *operation; /* NULL: there is none, and a refusal */
    S3Fault refusal;              /* its text may lie in the request's arena */
} S3Route;

/* tables ends with NULL. Of the rows that fit, one with a selector wins, then one with a selector
 * header. What has no meaning in S3 is ignored, as S3 ignores it. */
S3Route s3_route(const S3Request *request, const S3Operation *const *tables);

/* Whether any operation of S3 has that query parameter. */
bool s3_is_known_parameter(Slice name);
/* list: as in S3Operation, or NULL. */
bool s3_list_has(const char *list, Slice name);
