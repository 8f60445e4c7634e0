/* The table of the operations that write objects. */
#include "front/s3/s3_request.h"

const S3Operation S3_WRITE_OPERATIONS[] = {{0}};
