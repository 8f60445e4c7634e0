/* S3's rules for tags, and their form in the x-amz-tagging header. No I/O. */
#pragma once

#include "object/object.h"

enum {
    S3_OBJECT_TAGS_MAX = 10,
    S3_BUCKET_TAGS_MAX = 50,
    /* In UTF-16 code units, as S3 counts. */
    S3_TAG_KEY_LEN_MAX = 128,
    S3_TAG_VALUE_LEN_MAX = 256,
};

/* NULL: the tags are valid. Else a static sentence that says why not. */
const char *tags_check(ObjectPairs tags, size_t count_max);
/* "a=1&b=x%20y". The tags lie in text or in arena, and are not checked; it stops at one more than
 * S3_OBJECT_TAGS_MAX. False: text is not URL-encoded UTF-8, or repeats a key. */
bool tags_parse_header(Slice text, Arena *arena, ObjectPairs *out_tags);
