/* Ranges and preconditions of reads, as S3 treats them (RFC 9110). No I/O. */
#pragma once

#include "object/read/object_reader.h"

/* The value of a Range header. False: S3 ignores it, as it is malformed or has several ranges.
 * "bytes=-0" gives a suffix without bytes. */
bool s3_range_parse(Slice text, ObjectRange *out_range);

/* A date in any of HTTP's three forms. */
bool s3_date_parse(Slice text, int64_t *out_unix_seconds);

/* The values of the headers; NULL: absent. */
typedef struct S3Conditions {
    const Slice *if_match, *if_unmodified_since, *if_none_match, *if_modified_since;
} S3Conditions;

/* The condition that does not hold. */
typedef enum S3Verdict {
    CONDITIONS_HOLD,
    FAILED_IF_MATCH,
    FAILED_IF_UNMODIFIED_SINCE,
    FAILED_IF_NONE_MATCH,
    FAILED_IF_MODIFIED_SINCE,
} S3Verdict;

/* A condition on the ETag replaces the one on the date beside it. An invalid date is ignored. */
S3Verdict s3_conditions_judge(const S3Conditions *conditions, const ObjectInfo *info);
/* "If-Match" and so on. */
const char *s3_verdict_header(S3Verdict verdict);

bool s3_if_range_holds(Slice value, const ObjectInfo *info);
