/* CopyObject. The bytes go from a reader to a writer on this worker, with the caller's permissions.
 * A copy onto itself changes only the description if it can. */
#include "front/s3/read/s3_copy_source.h"
#include "front/s3/read/s3_read.h"
#include "front/s3/s3_xml.h"
#include "front/s3/write/s3_attributes.h"
#include "front/s3/write/s3_put.h"
#include "front/s3/write/write_private.h"
#include "object/read/object_reader.h"
#include "object/write/chunk_writer.h"
#include "object/write/object_change.h"
#include "object/write/object_writer.h"
#include "proto/base64.h"

/* Lies in the request's arena. */
typedef struct Copy {
    S3Request *request;
    S3CopySource source;
    ObjectWrite asked; /* what the request says of the new object */
    bool replaces_metadata, replaces_tags;
    bool is_in_place; /* it tries to keep the chunks */
    ObjectReader *reader;
    const ObjectInfo *info; /* of the source */
    ObjectWriter *writer;
    ObjectChange change;
} Copy;

static void open_source(Copy *copy);

static void respond(S3Request *request, const ObjectInfo *info, int64_t time_ns,
                    const ObjectReport *report) {
    Buf xml = {0}, name = {0};
    buf_append_lit(&xml, "<CopyObjectResult" S3_XMLNS ">");
    xml_add_time(&xml, "LastModified", time_ns);
    xml_add_etag(&xml, info->etag);
    if (info->checksum.kind != DIGEST_NONE) {
        buf_printf(&name, "Checksum%.*s", SLICE_ARG(digest_name(info->checksum.kind)));
        xml_add_text(&xml, buf_text(&name), info->checksum.text);
        xml_add_text(&xml, "ChecksumType", s3_checksum_type(&info->checksum));
    }
    buf_append_lit(&xml, "</CopyObjectResult>");
    s3_add_written_headers(request, report);
    s3_respond_xml(request, buf_slice(&xml));
    buf_done(&xml);
    buf_done(&name);
}

static ObjectAttributes new_attributes(const Copy *copy) {
    const ObjectAttributes *asked = &copy->asked.attributes, *old = &copy->info->attributes;
    ObjectAttributes attributes = copy->replaces_metadata ? *asked : *old;
    attributes.tags = copy->replaces_tags ? asked->tags : old->tags;
    attributes.is_encrypted = asked->is_encrypted;
    return attributes;
}

/* ---- the bytes ---- */

static void on_ready(void *cookie) {
    object_reader_resume(((Copy *)cookie)->reader);
}

/* A corrupt source must not get a copy with a correct digest. */
static bool verify(void *cookie, const Digests *digests) {
    Copy *copy = cookie;
    const Slice prefix = LIT("SHA-256="), digest = copy->info->digest;
    Buf sha256 = {0};
    const bool is_wrong = slice_starts_with(digest, prefix) &&
                          base64_read_url(&sha256, slice_from_at(digest, prefix.len)) == OK &&
                          !slice_equal(buf_slice(&sha256), digests_get(digests, DIGEST_SHA256));
    buf_done(&sha256);
    if (is_wrong)
        s3_fail(copy->request, S3_InternalError, "The source does not match its digest.");
    return !is_wrong;
}

static void on_written(void *cookie, ObjectResult result, const ObjectInfo *info) {
    Copy *copy = cookie;
    if (result.status == OBJECT_OK)
        respond(copy->request, info, info->time_ns, &info->report);
    else
        s3_fail_with(copy->request, result);
}

static void begin_writing(Copy *copy) {
    static const ObjectWriterOps ops = {on_ready, verify, on_written};
    S3Request *request = copy->request;
    ObjectWrite write = copy->asked;

    write.attributes = new_attributes(copy);
    if (write.checksum == DIGEST_NONE)
        write.checksum = copy->info->checksum.kind;
    copy->writer = object_writer_new(&request->access, &write, &ops, copy);
    if (!copy->writer) {
        s3_fail(request, S3_AccessDenied, NULL);
    } else if (copy->info->size > OBJECT_CHUNK_BYTES) {
        object_writer_check(copy->writer, copy->info->size);
        s3_keep_waiting(request);
    }
}

static bool on_data(void *cookie, ObjectChunk chunk) {
    Copy *copy = cookie;
    return copy->writer && object_writer_add(copy->writer, chunk);
}

static void on_read(void *cookie, ObjectResult result) {
    Copy *copy = cookie;
    if (!copy->writer)
        return;
    if (result.status == OBJECT_OK)
        object_writer_finish(copy->writer);
    else
        s3_fail_with(copy->request, result);
}

/* ---- in place ---- */

static void on_changed(ObjectChange *change, ObjectResult result, int64_t time_ns) {
    Copy *copy = CONTAINER_OF(change, Copy, change);
    if (result.status == OBJECT_OK) {
        respond(copy->request, copy->info, time_ns, &change->report);
    } else if (result.status == OBJECT_CHANGED) {
        object_reader_free(copy->reader);
        copy->is_in_place = false;
        open_source(copy);
    } else {
        s3_fail_with(copy->request, result);
    }
}

static void change_in_place(Copy *copy) {
    S3Request *request = copy->request;
    const ObjectAttributes attributes = new_attributes(copy);
    copy->change.done = on_changed;
    if (!object_set_attributes(&copy->change, &request->access, request->key, copy->info->nuid,
                               &attributes))
        s3_fail(request, S3_AccessDenied, NULL);
}

/* ---- the request ---- */

static bool is_onto_itself(const Copy *copy) {
    return slice_equal(copy->source.access.bucket, copy->request->access.bucket) &&
           slice_equal(copy->source.key, copy->request->key);
}

static void on_open(void *cookie, ObjectResult result, const ObjectInfo *info, ObjectRange range) {
    Copy *copy = cookie;
    S3Request *request = copy->request;
    if (result.status != OBJECT_OK) {
        s3_fail_copy_source(request, &copy->source, copy->reader, result);
        return;
    }
    if (!s3_check_copy_source(request, copy->reader, info))
        return;
    copy->info = info;
    if (!copy->replaces_tags && info->attributes.tags.len &&
        !object_reader_may_get_tags(copy->reader))
        return s3_fail(request, S3_AccessDenied, "Copying tags needs s3:GetObjectTagging.");
    if (!s3_check_may_tag(request, new_attributes(copy).tags))
        return;
    const bool is_restore =
        copy->source.access.version && object_reader_report(copy->reader)->version_id;
    if (is_onto_itself(copy) && !is_restore && !copy->replaces_metadata &&
        copy->asked.checksum == DIGEST_NONE && !copy->asked.attributes.is_encrypted &&
        !s3_header(request, LIT("x-amz-storage-class")))
        s3_fail(request, S3_InvalidRequest,
                "This copy request is illegal because it is trying to copy an object to itself "
                "without changing its metadata, storage class or checksum.");
    else if (copy->is_in_place)
        change_in_place(copy);
    else if (info->size > S3_PUT_BYTES_MAX)
        s3_fail(request, S3_InvalidRequest, "A source above 5 GiB needs UploadPartCopy.");
    else
        begin_writing(copy);
}

static void open_source(Copy *copy) {
    static const ObjectReaderOps ops = {on_open, on_data, on_read};
    const ObjectRange range = copy->is_in_place ? (ObjectRange){RANGE_NONE} : OBJECT_WHOLE;
    copy->reader =
        object_reader_open(&copy->source.access, MAY_GET, copy->source.key, range, &ops, copy);
}

static bool read_directive(S3Request *request, Slice header, bool *out_replaces) {
    const Slice *value = s3_header(request, header);
    *out_replaces = value && slice_equal(*value, LIT("REPLACE"));
    if (!value || *out_replaces || slice_equal(*value, LIT("COPY")))
        return true;
    s3_fail(request, S3_InvalidArgument, "%.*s must be COPY or REPLACE.", SLICE_ARG(header));
    return false;
}

/* No object has annotations, so both values give the same copy. */
static bool check_annotation_directive(S3Request *request) {
    const Slice *value = s3_header(request, LIT("x-amz-object-annotation-directive"));
    if (!value || slice_equal(*value, LIT("COPY")) || slice_equal(*value, LIT("EXCLUDE")))
        return true;
    s3_refuse(request, LIT("An x-amz-object-annotation-directive other than COPY or EXCLUDE"));
    return false;
}

static void on_end(S3Request *request) {
    Copy *copy = request->state;
    object_change_cancel(&copy->change);
    object_writer_free(copy->writer);
    object_reader_free(copy->reader);
}

void s3_copy_object(S3Request *request) {
    static const S3RequestOps ops = {.on_end = on_end};
    Copy *copy = arena_alloc(request->arena, sizeof *copy);
    *copy = (Copy){.request = request, .asked.name = request->key};
    ObjectWrite *asked = &copy->asked;

    if (!s3_read_copy_source(request, &copy->source) ||
        !read_directive(request, LIT("x-amz-metadata-directive"), &copy->replaces_metadata) ||
        !read_directive(request, LIT("x-amz-tagging-directive"), &copy->replaces_tags) ||
        !check_annotation_directive(request) ||
        !s3_read_attributes(request, request->headers, &asked->attributes) ||
        !s3_read_condition(request, &asked->condition) ||
        !s3_read_checksum_algorithm(request, &asked->checksum))
        return;
    if (!object_is_permitted(&request->access, MAY_PUT, request->key)) {
        s3_fail(request, S3_AccessDenied, NULL);
        return;
    }
    /* Chunks from before the store had a key may still be in plain text. */
    copy->is_in_place = is_onto_itself(copy) && !asked->attributes.is_encrypted &&
                        !copy->source.access.version && asked->checksum == DIGEST_NONE &&
                        !asked->condition.must_be_absent && asked->condition.etag.len == 0;
    request->state = copy;
    request->ops = &ops;
    open_source(copy);
}
