/* The table of the operations on buckets. */
#include "front/s3/s3_request.h"

const S3Operation S3_BUCKET_OPERATIONS[] = {{0}};
