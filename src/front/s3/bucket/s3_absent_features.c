#include "front/s3/bucket/s3_absent_features.h"

#include "front/s3/bucket/s3_bucket_request.h"
#include "front/s3/s3_xml.h"
#include "front/s3/write/s3_attributes.h"

static const struct {
    const char *subresource, *xml;
    S3Error error; /* if there is no xml, or the request names an id */
} ANSWERS[] = {
#define ABSENT_XML(operation, subresource, root, content)                                          \
    {subresource, "<" #root S3_XMLNS ">" content "</" #root ">", S3_OK},
#define ABSENT_ERROR(operation, subresource, error) {subresource, NULL, S3_##error},
#define ABSENT_LIST(operation, subresource, root)                                                  \
    {subresource, "<" #root S3_XMLNS "><IsTruncated>false</IsTruncated></" #root ">",              \
     S3_NoSuchConfiguration},
#define ABSENT_DELETE(operation, subresource)
#include "front/s3/bucket/absent_features.def"
};

static void respond_absent(S3Request *request, const BucketInfo *info) {
    size_t i = 0;

    (void)info;
    while (strcmp(ANSWERS[i].subresource, request->operation->selector) != 0)
        i++;
    if (!ANSWERS[i].xml || (ANSWERS[i].error != S3_OK && s3_parameter(request, LIT("id"))))
        s3_fail(request, ANSWERS[i].error, NULL);
    else
        s3_respond_xml(request, slice_of_text(ANSWERS[i].xml));
}

void s3_get_absent_feature(S3Request *request) {
    s3_read_bucket(request, respond_absent);
}

static void respond_unchanged(S3Request *request, const BucketInfo *info) {
    (void)info;
    s3_respond(request, request->method == S3_DELETE ? 204 : 200);
}

void s3_delete_absent_feature(S3Request *request) {
    s3_read_bucket(request, respond_unchanged);
}

static void put_notification(S3Request *request, const XmlElement *root) {
    if (!root || !slice_equal(root->name, LIT("NotificationConfiguration")))
        s3_fail(request, S3_MalformedXML, NULL);
    else if (root->first)
        s3_fail(request, S3_NotImplemented,
                "PutBucketNotificationConfiguration with a target is not implemented. Use `nats "
                "object watch`, or a consumer of the bucket's stream.");
    else
        s3_read_bucket(request, respond_unchanged);
}

void s3_put_bucket_notification(S3Request *request) {
    s3_read_setting(request, put_notification);
}

static void respond_no_lock(S3Request *request, const BucketInfo *info) {
    (void)info;
    /* Clients look for this text. */
    s3_fail(request, S3_InvalidRequest, "Bucket is missing Object Lock Configuration");
}

void s3_get_absent_lock(S3Request *request) {
    s3_read_bucket(request, respond_no_lock);
}

static void respond_acl(S3Request *request, const BucketInfo *info) {
    (void)info;
    s3_respond_private_acl(request);
}

void s3_get_bucket_acl(S3Request *request) {
    s3_read_bucket(request, respond_acl);
}

static void put_acl(S3Request *request, const XmlElement *root) {
    if (!root && !s3_header(request, LIT("x-amz-acl")))
        s3_fail(request, S3_MissingRequestBodyError, "The request needs x-amz-acl or a body.");
    else if (!root || s3_check_acl_document(request, root))
        s3_read_bucket(request, respond_unchanged);
}

void s3_put_bucket_acl(S3Request *request) {
    if (s3_require(request,
                   object_is_permitted(&request->access, MAY_CONFIGURE_BUCKET, (Slice){0})) &&
        s3_check_acl(request, request->headers))
        s3_read_xml(request, put_acl);
}
