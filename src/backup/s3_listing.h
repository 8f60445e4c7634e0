/* Reads a page of S3's ListObjectsV2. Codec only. */
#pragma once

#include "backup/target.h"

/* Calls each for what lies in the folder of prefix. out_token gets the token of the next page, or
 * is emptied. ERR_CORRUPT: it is no such page, and each may have been called. */
MUST_CHECK Status s3_listing_parse(Slice xml, Slice prefix, TargetEach *each, void *cookie,
                                   Buf *out_token);
