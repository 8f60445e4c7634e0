/* PostObject: an upload from an HTML form. */
#include "front/s3/s3_request.h"

const S3Operation S3_FORM_OPERATIONS[] = {{0}};
