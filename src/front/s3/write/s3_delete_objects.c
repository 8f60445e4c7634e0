/* DeleteObjects. Each key is a delete of its own; many are in flight, so that they share syncs. */
#include "front/s3/auth/s3_body.h"
#include "front/s3/s3_target.h"
#include "front/s3/s3_xml.h"
#include "front/s3/write/s3_attributes.h"
#include "front/s3/write/write_private.h"
#include "object/version/versions.h"
#include "object/write/object_change.h"

enum {
    KEYS_MAX = 1000, /* more: MalformedXML */
    IN_FLIGHT_MAX = 128,
};

typedef struct Batch Batch;

typedef struct Deletion {
    Batch *batch;
    ObjectChange change;
    Slice key;
    const XmlElement *version; /* or NULL */
    ObjectCondition condition;
    uint64_t version_id; /* that it names, or 0 */
    uint64_t marker_id;  /* of the delete marker that it has added or removed, or 0 */
    S3Error error;
} Deletion;

/* Lies in the request's arena. */
struct Batch {
    S3Request *request;
    bool is_quiet;
    size_t count, begun, in_flight, deleted;
    ObjectResult failure; /* of the whole request */
    Deletion keys[];
};

static void add_result(Buf *xml, const Deletion *one) {
    const char *element = one->error ? "Error" : "Deleted";
    buf_printf(xml, "<%s>", element);
    xml_add_key(xml, "Key", one->key);
    if (one->version)
        xml_add_text(xml, "VersionId", one->version->text);
    if (one->marker_id) {
        xml_add_bool(xml, "DeleteMarker", true);
        xml_add_text(xml, "DeleteMarkerVersionId",
                     version_id_text(one->batch->request->arena, one->marker_id));
    }
    if (one->error) {
        xml_add_text(xml, "Code", slice_of_text(s3_error_code(one->error)));
        xml_add_text(xml, "Message", slice_of_text(s3_error_message(one->error)));
    }
    buf_printf(xml, "</%s>", element);
}

static void respond(const Batch *batch) {
    Buf xml = {0};
    buf_append_lit(&xml, "<DeleteResult" S3_XMLNS ">");
    for (size_t i = 0; i < batch->count; i++)
        if (batch->keys[i].error || !batch->is_quiet)
            add_result(&xml, &batch->keys[i]);
    buf_append_lit(&xml, "</DeleteResult>");
    s3_respond_xml(batch->request, buf_slice(&xml));
    buf_done(&xml);
}

static void fail(const Batch *batch) {
    const ObjectResult partial = {OBJECT_OUTCOME_UNKNOWN,
                                  LIT("Only some of the keys were deleted. Try again.")};
    const bool is_partial = batch->failure.status == OBJECT_NOT_DONE && batch->deleted;
    s3_fail_with(batch->request, is_partial ? partial : batch->failure);
}

/* An error too waits for the deletes in flight, so that none takes effect after the response. */
static void pump(Batch *batch) {
    while (!batch->failure.status && batch->begun < batch->count &&
           batch->in_flight < IN_FLIGHT_MAX) {
        Deletion *one = &batch->keys[batch->begun++];
        if (one->error)
            continue;
        ObjectAccess access = batch->request->access;
        access.version = one->version_id;
        if (object_delete(&one->change, &access, one->key, one->condition))
            batch->in_flight++;
        else
            one->error = S3_AccessDenied;
    }
    if (batch->in_flight == 0 && batch->failure.status)
        fail(batch);
    else if (batch->in_flight == 0)
        respond(batch);
}

static void cancel(S3Request *request) {
    Batch *batch = request->state;
    for (size_t i = 0; i < batch->begun; i++)
        object_change_cancel(&batch->keys[i].change);
}

/* What is not about one key fails the request: clients repeat a request, but not a key. */
static void on_deleted(ObjectChange *change, ObjectResult result, int64_t time_ns) {
    Deletion *one = CONTAINER_OF(change, Deletion, change);
    Batch *batch = one->batch;
    if (result.status == OBJECT_OK) {
        batch->deleted++;
        one->marker_id = change->report.is_marker ? change->report.version_id : 0;
    } else if (result.status == OBJECT_FULL) { /* other keys may name versions, and make room */
        one->error = S3_InsufficientStorage;
    } else if (result.status == OBJECT_CONDITION_FAILED) {
        one->error = S3_PreconditionFailed;
    } else if (result.status == OBJECT_NOT_FOUND) {
        one->error = S3_NoSuchKey;
    } else if (result.status == OBJECT_CONFLICT) {
        one->error = S3_ConditionalRequestConflict;
    } else if (batch->failure.status != OBJECT_OUTCOME_UNKNOWN) {
        batch->failure =
            (ObjectResult){result.status, arena_copy(batch->request->arena, result.reason)};
    }
    batch->in_flight--;
    pump(batch);
}

static bool fail_malformed(S3Request *request, const char *why) {
    s3_fail(request, S3_MalformedXML, "%s", why);
    return false;
}

/* An element that is not understood may be a condition, so it must not be skipped. */
static bool read_object(Batch *batch, const XmlElement *object) {
    const XmlElement *key = xml_child(object, "Key"), *etag = xml_child(object, "ETag");
    Deletion one = {.batch = batch, .change.done = on_deleted};

    one.version = xml_child(object, "VersionId");
    if (xml_child(object, "Size") || xml_child(object, "LastModifiedTime")) {
        s3_refuse(batch->request, LIT("A delete on the condition of Size or LastModifiedTime"));
        return false;
    }
    for (const XmlElement *child = object->first; child; child = child->next)
        if (child != key && child != etag && child != one.version)
            return fail_malformed(batch->request, "An Object has an unknown or repeated element.");
    if (etag)
        one.condition.etag = s3_unquote_etag(slice_trim(etag->text));
    if (!key || key->text.len == 0 || (etag && one.condition.etag.len == 0))
        return fail_malformed(batch->request, "An Object has no Key, or an empty ETag.");
    one.key = key->text;
    if (one.key.len > S3_KEY_BYTES_MAX)
        one.error = S3_KeyTooLongError;
    else if (one.version && one.version->text.len &&
             !version_id_parse(one.version->text, &one.version_id))
        one.error = S3_NoSuchVersion;
    batch->keys[batch->count++] = one;
    return true;
}

static bool read_element(Batch *batch, const XmlElement *element) {
    if (slice_equal(element->name, LIT("Object")))
        return read_object(batch, element);
    const Slice text = slice_trim(element->text);
    batch->is_quiet = slice_equal_ignoring_case(text, LIT("true")) || slice_equal(text, LIT("1"));
    if (slice_equal(element->name, LIT("Quiet")) &&
        (batch->is_quiet || slice_equal_ignoring_case(text, LIT("false")) ||
         slice_equal(text, LIT("0"))))
        return true;
    return fail_malformed(batch->request, "A Delete has only Objects, and Quiet as true or false.");
}

static void on_document(S3Request *request, const XmlElement *root) {
    static const S3RequestOps ops = {.on_end = cancel};
    size_t count = 0;

    if (!root) {
        s3_fail(request, S3_MissingRequestBodyError, NULL);
        return;
    }
    for (const XmlElement *element = root->first; element; element = element->next)
        count += slice_equal(element->name, LIT("Object"));
    if (!slice_equal(root->name, LIT("Delete")) || count == 0 || count > KEYS_MAX) {
        fail_malformed(request, "The body must be a Delete with 1 to 1000 Objects.");
        return;
    }
    Batch *batch = arena_alloc(request->arena, sizeof *batch + count * sizeof(Deletion));
    *batch = (Batch){.request = request};
    for (const XmlElement *element = root->first; element; element = element->next)
        if (!read_element(batch, element))
            return;
    request->state = batch;
    request->ops = &ops;
    pump(batch);
}

void s3_delete_objects(S3Request *request) {
    if (s3_header(request, LIT("content-md5")) || s3_body_checksum(request) != DIGEST_NONE)
        s3_read_xml(request, on_document);
    else
        s3_fail(request, S3_InvalidRequest, "DeleteObjects needs Content-MD5 or a checksum.");
}
