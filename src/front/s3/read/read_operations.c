/* The table of the operations that read objects. */
#include "front/s3/s3_request.h"

const S3Operation S3_READ_OPERATIONS[] = {{0}};
