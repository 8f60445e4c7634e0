#include "front/s3/read/s3_copy_source.h"

#include "base/utf8.h"
#include "front/s3/read/s3_read.h"
#include "front/s3/s3_target.h"
#include "object/version/versions.h"
#include "proto/url.h"

static bool refuse(S3Request *request, Slice source, const char *why) {
    s3_fail_argument(request, "x-amz-copy-source", source, why);
    return false;
}

/* [/]bucket/key[?versionId=id], encoded as a query is: some clients encode the slashes too. */
bool s3_read_copy_source(S3Request *request, S3CopySource *out) {
    const Slice *header = s3_header(request, LIT("x-amz-copy-source"));
    const Slice sent = header ? *header : (Slice){0}, version_mark = LIT("?versionId=");
    const size_t version_at = slice_find_slice(sent, version_mark);
    Slice path = url_unescape(slice_first(sent, version_at), true, request->arena);
    if (slice_starts_with(path, LIT("/")))
        path = slice_from_at(path, 1);
    if (slice_starts_with(path, LIT("arn:"))) {
        s3_refuse(request, LIT("An ARN in x-amz-copy-source"));
        return false;
    }
    const size_t slash = slice_find(path, '/');
    S3CopySource source = {request->access, slice_first(path, slash),
                           slice_from_at(path, slash + 1)};
    if (slash == 0 || source.key.len == 0)
        return refuse(request, sent, "The copy source must name a bucket and a key: bucket/key.");
    if (!utf8_is_valid(source.key))
        return refuse(request, sent, "The key of the copy source is not UTF-8.");
    if (version_at < sent.len &&
        !s3_read_version(request, slice_from_at(sent, version_at + version_mark.len),
                         &source.access.version))
        return false;
    if (source.key.len > S3_KEY_BYTES_MAX) {
        s3_fail(request, S3_KeyTooLongError, NULL);
        return false;
    }
    if (!s3_bucket_name(source.bucket, request->arena, &source.access.bucket)) {
        s3_fail(request, S3_InvalidBucketName, "The bucket name of the copy source is invalid.");
        return false;
    }
    *out = source;
    return true;
}

void s3_fail_copy_source(S3Request *request, const S3CopySource *source, const ObjectReader *reader,
                         ObjectResult result) {
    if (result.status == OBJECT_NOT_FOUND)
        s3_add_error_detail(request, "Key", source->key);
    else if (result.status == OBJECT_NO_BUCKET)
        s3_add_error_detail(request, "BucketName", source->bucket);
    if (result.status != OBJECT_NOT_FOUND || !source->access.version)
        s3_fail_with(request, result);
    else if (object_reader_report(reader)->is_marker)
        s3_fail(request, S3_InvalidRequest, "The source of a copy cannot be a delete marker.");
    else
        s3_fail(request, S3_NoSuchVersion, NULL);
}

bool s3_check_copy_source(S3Request *request, const ObjectReader *reader, const ObjectInfo *info) {
    const S3Conditions conditions = {
        .if_match = s3_header(request, LIT("x-amz-copy-source-if-match")),
        .if_unmodified_since = s3_header(request, LIT("x-amz-copy-source-if-unmodified-since")),
        .if_none_match = s3_header(request, LIT("x-amz-copy-source-if-none-match")),
        .if_modified_since = s3_header(request, LIT("x-amz-copy-source-if-modified-since")),
    };
    const uint64_t version = object_reader_report(reader)->version_id;
    if (version)
        s3_add_header(request, LIT("x-amz-copy-source-version-id"),
                      version_id_text(request->arena, version));
    const S3Verdict verdict = s3_conditions_judge(&conditions, info);
    if (verdict != CONDITIONS_HOLD)
        s3_fail_condition(request, "x-amz-copy-source-", verdict);
    return verdict == CONDITIONS_HOLD;
}
