/* The operations that touch only an object's description: DeleteObject, tags, annotations and the
 * ACL. */
#include "front/s3/read/s3_read.h"
#include "front/s3/s3_xml.h"
#include "front/s3/write/s3_attributes.h"
#include "front/s3/write/s3_tags.h"
#include "front/s3/write/write_private.h"
#include "object/read/object_reader.h"
#include "object/write/object_change.h"

/* Lies in the request's arena. */
typedef struct Change {
    S3Request *request;
    ObjectChange change;
    unsigned status; /* of the response, when the change has succeeded */
    ObjectReader *reader;
    void (*on_found)(S3Request *request, const ObjectInfo *info);
} Change;

static bool check_permitted(S3Request *request, bool is_permitted) {
    if (!is_permitted)
        s3_fail(request, S3_AccessDenied, NULL);
    return is_permitted;
}

static bool check_right(S3Request *request, ObjectRight right) {
    return check_permitted(request, object_is_permitted(&request->access, right, request->key));
}

static void on_end(S3Request *request) {
    Change *state = request->state;
    object_change_cancel(&state->change);
    object_reader_free(state->reader);
}

static void on_changed(ObjectChange *change, ObjectResult result, int64_t time_ns) {
    Change *state = CONTAINER_OF(change, Change, change);
    s3_add_version_headers(state->request, &change->report);
    if (result.status == OBJECT_OK)
        s3_respond(state->request, state->status);
    else
        s3_fail_version(state->request, result, &change->report);
}

static Change *begin(S3Request *request, unsigned status) {
    static const S3RequestOps ops = {.on_end = on_end};
    Change *state = arena_alloc(request->arena, sizeof *state);
    *state = (Change){.request = request, .change.done = on_changed, .status = status};
    request->state = state;
    request->ops = &ops;
    return state;
}

static void on_open(void *cookie, ObjectResult result, const ObjectInfo *info, ObjectRange range) {
    Change *state = cookie;
    const ObjectReport *report = object_reader_report(state->reader);
    s3_add_version_headers(state->request, report);
    if (result.status == OBJECT_OK)
        state->on_found(state->request, info);
    else
        s3_fail_version(state->request, result, report);
}

static void on_read(void *cookie, ObjectResult result) {
}

static void find(S3Request *request, ObjectRight right,
                 void (*on_found)(S3Request *, const ObjectInfo *)) {
    static const ObjectReaderOps ops = {.on_open = on_open, .on_end = on_read};
    Change *state = begin(request, 200);
    state->on_found = on_found;
    state->reader = object_reader_open(&request->access, right, request->key,
                                       (ObjectRange){RANGE_NONE}, &ops, state);
}

void s3_delete_object(S3Request *request) {
    ObjectCondition condition;
    if (s3_header(request, LIT("if-none-match")))
        s3_refuse(request, LIT("If-None-Match on DeleteObject"));
    else if (s3_check_version_parameter(request) && s3_read_condition(request, &condition))
        check_permitted(request, object_delete(&begin(request, 204)->change, &request->access,
                                               request->key, condition));
}

/* ---- tags ---- */

static void respond_tags(S3Request *request, const ObjectInfo *info) {
    s3_respond_tag_set(request, info->attributes.tags);
}

void s3_get_object_tagging(S3Request *request) {
    if (s3_check_version_parameter(request))
        find(request, MAY_GET_TAGS, respond_tags);
}

static void set_tags(S3Request *request, ObjectRight right, ObjectPairs tags, unsigned status) {
    check_permitted(request, object_set_tags(&begin(request, status)->change, &request->access,
                                             right, request->key, tags));
}

static void on_tags(S3Request *request, const XmlElement *root) {
    ObjectPairs tags;
    if (s3_read_tag_set(request, root, S3_OBJECT_TAGS_MAX, &tags))
        set_tags(request, MAY_PUT_TAGS, tags, 200);
}

void s3_put_object_tagging(S3Request *request) {
    if (s3_check_version_parameter(request) && check_right(request, MAY_PUT_TAGS))
        s3_read_xml(request, on_tags);
}

void s3_delete_object_tagging(S3Request *request) {
    if (s3_check_version_parameter(request))
        set_tags(request, MAY_DELETE_TAGS, (ObjectPairs){0}, 204);
}

/* ---- annotations, which no object has ---- */

static void respond_no_annotations(S3Request *request, const ObjectInfo *info) {
    Buf xml = {0};
    buf_append_lit(&xml, "<ListObjectAnnotationsOutput" S3_XMLNS "><Annotations></Annotations>");
    xml_add_text(&xml, "Bucket", request->bucket);
    xml_add_text(&xml, "Key", request->key);
    buf_append_lit(&xml, "<AnnotationCount>0</AnnotationCount></ListObjectAnnotationsOutput>");
    s3_respond_xml(request, buf_slice(&xml));
    buf_done(&xml);
}

void s3_list_object_annotations(S3Request *request) {
    if (s3_parameter(request, LIT("annotationName")))
        s3_refuse(request, LIT("GetObjectAnnotation"));
    else if (s3_check_version_parameter(request))
        find(request, MAY_READ, respond_no_annotations);
}

/* ---- the ACL ---- */

static void respond_acl(S3Request *request, const ObjectInfo *info) {
    s3_respond_private_acl(request);
}

void s3_get_object_acl(S3Request *request) {
    if (s3_check_version_parameter(request))
        find(request, MAY_READ, respond_acl);
}

/* The only ACL that passes is the one that the object has, so it just has to exist. */
static void on_acl(S3Request *request, const XmlElement *root) {
    const bool is_canned = s3_header(request, LIT("x-amz-acl")) != NULL;
    if (is_canned && root)
        s3_fail(request, S3_InvalidRequest, "The request has both x-amz-acl and a body.");
    else if (!is_canned && !root)
        s3_fail(request, S3_MissingRequestBodyError, "The request needs x-amz-acl or a body.");
    else if (is_canned || s3_check_acl_document(request, root))
        check_permitted(request, object_check_exists(&begin(request, 200)->change, &request->access,
                                                     request->key));
}

void s3_put_object_acl(S3Request *request) {
    if (s3_check_version_parameter(request) && check_right(request, MAY_WRITE) &&
        s3_check_acl(request, request->headers))
        s3_read_xml(request, on_acl);
}
