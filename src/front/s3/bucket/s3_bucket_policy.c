#include "front/s3/bucket/s3_bucket_policy.h"

#include "catalog/bucket_settings.h"
#include "front/s3/bucket/s3_bucket_request.h"
#include "front/s3/s3_xml.h"

static void respond_policy(S3Request *request, const BucketInfo *info) {
    const Slice json = info->settings[BUCKET_POLICY];

    if (json.len == 0)
        return s3_fail(request, S3_NoSuchBucketPolicy, NULL);
    s3_add_header(request, LIT("Content-Type"), LIT("application/json"));
    s3_respond_stream(request, 200, json.len);
    (void)s3_send(request, (ObjectChunk){.bytes = json});
}

void s3_get_bucket_policy(S3Request *request) {
    s3_read_bucket(request, respond_policy);
}

static void respond_status(S3Request *request, const BucketInfo *info) {
    const Slice json = info->settings[BUCKET_POLICY];
    Buf xml = {0};

    if (json.len == 0)
        return s3_fail(request, S3_NoSuchBucketPolicy, NULL);
    buf_append_lit(&xml, "<PolicyStatus" S3_XMLNS ">");
    xml_add_bool(&xml, "IsPublic",
                 bucket_policy_is_public(
                     bucket_policy_load(json, request->owner, info->name, request->arena)));
    buf_append_lit(&xml, "</PolicyStatus>");
    s3_respond_xml(request, buf_slice(&xml));
    buf_done(&xml);
}

void s3_get_bucket_policy_status(S3Request *request) {
    s3_read_bucket(request, respond_status);
}

/* The meta leader checks it too, but cannot answer with S3's errors. */
static void put_policy(S3Request *request, Slice json) {
    const ObjectAccess *access = &request->access;
    const BucketPolicy *policy;
    Buf why = {0};
    const PolicyVerdict verdict = bucket_policy_parse(json, request->owner, access->bucket,
                                                      request->home->turn, &policy, &why);

    if (verdict != POLICY_VALID)
        s3_fail(request, verdict == POLICY_MALFORMED ? S3_MalformedPolicy : S3_NotImplemented, "%s",
                buf_text(&why));
    else if (bucket_policy_is_empty(policy)) /* MinIO's libraries make a bucket private by it */
        s3_delete_bucket_policy(request);
    else if (bucket_policy_is_public(policy) &&
             !bucket_check_public(access->js, access->account, &why))
        s3_fail(request, S3_AccessDenied, "%s", buf_text(&why));
    else
        s3_configure_bucket(request, BUCKET_POLICY, arena_copy(request->arena, json), 204);
    buf_done(&why);
}

void s3_put_bucket_policy(S3Request *request) {
    if (s3_require(request,
                   object_is_permitted(&request->access, MAY_CONFIGURE_BUCKET, (Slice){0})))
        s3_read_document(request, put_policy);
}

void s3_delete_bucket_policy(S3Request *request) {
    s3_configure_bucket(request, BUCKET_POLICY, (Slice){0}, 204);
}
