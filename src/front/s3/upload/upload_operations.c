/* The table of the operations of multipart uploads. */
#include "front/s3/s3_request.h"

const S3Operation S3_UPLOAD_OPERATIONS[] = {{0}};
