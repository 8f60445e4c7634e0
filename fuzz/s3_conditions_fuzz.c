/* Any bytes as a Range, a date and the conditions of a read: a range is in order, and a condition
 * and its opposite never agree. */
#include <assert.h>
#include <stddef.h>

#include "front/s3/read/s3_conditions.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const Slice text = slice_from(data, size);
    const ObjectInfo info = {.etag = LIT("abc"), .time_ns = 784111777ll * 1000000000};
    ObjectRange range;
    int64_t date;
    if (s3_range_parse(text, &range))
        assert(range.kind == RANGE_SUFFIX || (range.kind == RANGE_BYTES && range.length > 0));

    const S3Verdict unmodified =
        s3_conditions_judge(&(S3Conditions){.if_unmodified_since = &text}, &info);
    const S3Verdict modified =
        s3_conditions_judge(&(S3Conditions){.if_modified_since = &text}, &info);
    assert((unmodified != CONDITIONS_HOLD) + (modified != CONDITIONS_HOLD) ==
           s3_date_parse(text, &date));

    const S3Conditions both = {.if_match = &text, .if_none_match = &text};
    assert(s3_conditions_judge(&both, &info) != CONDITIONS_HOLD);
    (void)s3_if_range_holds(text, &info);
    return 0;
}
