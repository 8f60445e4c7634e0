/* PostObject: an upload from an HTML form. Its fields come first and hold the login, so the body
 * pauses between them and the file until the user and the policy are checked. */
#include "front/s3/auth/auth_private.h"
#include "front/s3/auth/form_data.h"
#include "front/s3/auth/form_policy.h"
#include "front/s3/auth/s3_login.h"
#include "front/s3/auth/signature.h"
#include "front/s3/bucket/s3_cors.h"
#include "front/s3/s3_connection.h"
#include "front/s3/s3_route.h"
#include "front/s3/s3_xml.h"
#include "front/s3/write/s3_attributes.h"
#include "front/s3/write/s3_put.h"
#include "front/s3/write/s3_tags.h"
#include "io/clock.h"
#include "tls/tls_codec.h"

/* Other "x-amz-" fields are refused. */
#define KNOWN_AMZ_FIELDS                                                                           \
    S3_ATTRIBUTE_HEADERS " x-amz-algorithm x-amz-credential x-amz-date x-amz-signature "           \
                         "x-amz-security-token x-amz-checksum-*"

typedef struct Form { /* in the request's arena */
    FormData *data;
    Buf held; /* what came with the fields, and waits for the login */
    S3Put *put;
    FormSizes sizes;
    uint64_t size; /* of the file so far */
} Form;

static ObjectPairs fields_of(const S3Request *request) {
    return form_data_fields(((const Form *)request->state)->data);
}

/* ---- the response ---- */

static bool is_web_url(Slice url) {
    for (size_t i = 0; i < url.len; i++)
        if ((uint8_t)url.ptr[i] <= ' ' || url.ptr[i] == 0x7f)
            return false;
    return slice_equal_ignoring_case(slice_first(url, sizeof "http://" - 1), LIT("http://")) ||
           slice_equal_ignoring_case(slice_first(url, sizeof "https://" - 1), LIT("https://"));
}

static void write_redirect(Buf *out, const S3Request *request, Slice url, Slice etag) {
    const Slice page = slice_first(url, slice_find(url, '#'));
    buf_append(out, page);
    buf_append_char(out, slice_find(page, '?') < page.len ? '&' : '?');
    buf_append_lit(out, "bucket=");
    signing_write_encoded(out, request->bucket, false);
    buf_append_lit(out, "&key=");
    signing_write_encoded(out, request->key, false);
    buf_printf(out, "&etag=%%22%.*s%%22", SLICE_ARG(etag));
    buf_append(out, slice_from_at(url, page.len));
}

static void write_object_url(Buf *out, const S3Request *request) {
    TlsSession session;
    buf_printf(out, "%s://%.*s/",
               tls_session(request->connection->conn.codec, &session) ? "https" : "http",
               SLICE_ARG(request->host));
    if (!request->is_virtual_hosted)
        buf_printf(out, "%.*s/", SLICE_ARG(request->bucket));
    signing_write_encoded(out, request->key, true);
}

static void respond_created(S3Request *request, Slice location, Slice etag) {
    Buf xml = {0};
    buf_append_lit(&xml, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<PostResponse>");
    xml_add_text(&xml, "Location", location);
    xml_add_text(&xml, "Bucket", request->bucket);
    xml_add_text(&xml, "Key", request->key);
    xml_add_etag(&xml, etag);
    buf_append_lit(&xml, "</PostResponse>");
    s3_add_header(request, LIT("Content-Type"), LIT("application/xml"));
    s3_respond_stream(request, 201, xml.len);
    (void)s3_send(request, (ObjectChunk){.bytes = buf_slice(&xml)});
    buf_done(&xml);
}

/* As in S3, a redirect that is no URL and an unknown status count as absent. */
static void respond(S3Request *request, const ObjectInfo *info) {
    const ObjectPairs fields = fields_of(request);
    const Slice status = signature_value(fields, LIT("success_action_status"));
    Slice redirect = signature_value(fields, LIT("success_action_redirect"));
    Buf location = {0};
    if (redirect.len == 0)
        redirect = signature_value(fields, LIT("redirect"));
    const bool redirects = is_web_url(redirect);
    if (redirects)
        write_redirect(&location, request, redirect, info->etag);
    else
        write_object_url(&location, request);
    s3_put_add_headers(request, info);
    s3_add_header(request, LIT("Location"), buf_slice(&location));
    if (redirects)
        s3_respond(request, 303);
    else if (slice_equal(status, LIT("201")))
        respond_created(request, buf_slice(&location), info->etag);
    else
        s3_respond(request, slice_equal(status, LIT("200")) ? 200 : 204);
    buf_done(&location);
}

/* ---- the file ---- */

/* False: the request has failed, or the writer will resume the body. */
static bool take_file(S3Request *request, ObjectChunk chunk) {
    Form *form = request->state;
    bool takes_more = true;
    for (Slice rest = chunk.bytes, bytes; rest.len > 0;) {
        if (!s3_passes(request, form_data_parse(form->data, &rest, &bytes)))
            return false;
        form->size += bytes.len;
        if (form->size > form->sizes.max) {
            s3_fail(request, S3_EntityTooLarge, "The file may have %llu bytes at most.",
                    (unsigned long long)form->sizes.max);
            return false;
        }
        Shared *owner = shared_holds(chunk.owner, bytes) ? chunk.owner : NULL;
        if (bytes.len)
            takes_more = s3_put_add(form->put, (ObjectChunk){bytes, owner});
    }
    return takes_more;
}

static void on_body_end(S3Request *request) {
    const Form *form = request->state;
    if (!s3_passes(request, form_data_end(form->data)))
        return;
    if (form->size < form->sizes.min)
        s3_fail(request, S3_EntityTooSmall, "The file must have %llu bytes at least.",
                (unsigned long long)form->sizes.min);
    else
        s3_put_finish(form->put);
}

/* ---- the fields ---- */

static bool check_features(S3Request *request, ObjectPairs fields) {
    for (size_t i = 0; i < fields.len; i++) {
        const Slice name = fields.at[i].name;
        if (slice_starts_with(name, LIT("x-amz-")) && !s3_list_has(KNOWN_AMZ_FIELDS, name)) {
            s3_refuse(request, name);
            return false;
        }
    }
    const ObjectPair acl = {LIT("x-amz-acl"), signature_value(fields, LIT("acl"))};
    return s3_accept_acl(request, (ObjectPairs){&acl, 1});
}

static bool read_tagging(S3Request *request, ObjectPairs fields, ObjectPairs *out_tags) {
    const Slice document = signature_value(fields, LIT("tagging"));
    const XmlElement *root;
    if (document.len == 0)
        return true;
    if (xml_parse(document, request->arena, &root) != OK)
        return s3_passes(request, s3_fault(S3_MalformedXML, NULL));
    return s3_read_tag_set(request, root, S3_OBJECT_TAGS_MAX, out_tags) &&
           s3_check_may_tag(request, *out_tags);
}

/* A form has no policy only if it has no signature. */
static bool check_policy(S3Request *request, ObjectPairs fields) {
    Form *form = request->state;
    const Slice *policy = s3_find_pair(fields, LIT("policy"));
    return !policy ||
           s3_passes(request, form_policy_check(*policy, fields, request->bucket, clock_wall_ns(),
                                                request->arena, &form->sizes));
}

static void begin_file(S3Request *request) {
    Form *form = request->state;
    const ObjectPairs fields = fields_of(request);
    ObjectAttributes attributes;
    if (s3_login_needs_cors_rule(request) && !s3_cors_is_allowed(request))
        return s3_fail(request, S3_AccessDenied, S3_FOREIGN_ORIGIN);
    if (!check_policy(request, fields) || !check_features(request, fields) ||
        !s3_read_attributes(request, fields, &attributes) ||
        !read_tagging(request, fields, &attributes.tags) || !s3_body_expect_file(request, fields))
        return;
    form->put = s3_put_begin(request, &attributes, (ObjectCondition){0}, respond);
    if (form->put && take_file(request, (ObjectChunk){.bytes = buf_slice(&form->held)}))
        s3_resume_body(request);
    buf_done(&form->held);
}

static void on_login(S3Request *request) {
    if (!request->access.user)
        return;
    if (s3_header(request, LIT("origin")))
        s3_cors_begin(request, begin_file);
    else
        begin_file(request);
}

static bool on_body(S3Request *request, ObjectChunk chunk) {
    Form *form = request->state;
    if (form->put)
        return take_file(request, chunk);
    Slice rest = chunk.bytes, none;
    while (!form_data_has_reached_file(form->data)) {
        if (rest.len == 0)
            return true;
        if (!s3_passes(request, form_data_parse(form->data, &rest, &none)))
            return false;
    }
    buf_append(&form->held, rest);
    request->key = signature_value(fields_of(request), LIT("key"));
    if (request->key.len == 0 || slice_find(request->key, '\0') < request->key.len)
        s3_fail(request, S3_InvalidArgument, "A form needs a field named key before its file.");
    else
        s3_login_check_form(request, fields_of(request), on_login);
    return false;
}

static void on_end(S3Request *request) {
    Form *form = request->state;
    s3_put_free(form->put);
    form_data_free(form->data);
    buf_done(&form->held);
}

static void post_object(S3Request *request) {
    static const S3RequestOps ops = {
        .on_body = on_body, .on_body_end = on_body_end, .on_end = on_end};
    Form *form = request->state = arena_zalloc(request->arena, sizeof *form);
    const Slice type = signature_value(request->headers, LIT("content-type"));
    form->sizes.max = S3_PUT_BYTES_MAX;
    if (!s3_passes(request, form_data_new(type, request->arena, &form->data)))
        return;
    request->ops = &ops;
    s3_read_body(request);
}

const S3Operation S3_FORM_OPERATIONS[] = {
    {.name = "PostObject",
     .method = S3_POST,
     .target = S3_BUCKET,
     .authenticates_itself = true,
     .start = post_object},
    {0},
};
