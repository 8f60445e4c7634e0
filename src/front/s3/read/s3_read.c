#include "front/s3/read/s3_read.h"

void s3_fail_argument(S3Request *request, const char *name, Slice value, const char *message) {
    s3_add_error_detail(request, "ArgumentName", slice_of_text(name));
    s3_add_error_detail(request, "ArgumentValue", value);
    s3_fail(request, S3_InvalidArgument, "%s", message);
}

void s3_fail_condition(S3Request *request, const char *prefix, S3Verdict verdict) {
    Buf name = {0};
    buf_printf(&name, "%s%s", prefix, s3_verdict_header(verdict));
    s3_add_error_detail(request, "Condition", buf_slice(&name));
    s3_fail(request, S3_PreconditionFailed, NULL);
    buf_done(&name);
}

bool s3_check_conditions(S3Request *request, const ObjectInfo *info) {
    const S3Conditions conditions = {
        .if_match = s3_header(request, LIT("if-match")),
        .if_unmodified_since = s3_header(request, LIT("if-unmodified-since")),
        .if_none_match = s3_header(request, LIT("if-none-match")),
        .if_modified_since = s3_header(request, LIT("if-modified-since")),
    };
    const S3Verdict verdict = s3_conditions_judge(&conditions, info);
    if (verdict == FAILED_IF_NONE_MATCH || verdict == FAILED_IF_MODIFIED_SINCE) {
        s3_add_cache_headers(request, info);
        s3_respond(request, 304);
    } else if (verdict != CONDITIONS_HOLD) {
        s3_fail_condition(request, "", verdict);
    }
    return verdict == CONDITIONS_HOLD;
}
