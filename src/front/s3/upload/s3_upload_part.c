/* UploadPart and UploadPartCopy. */
#include "front/s3/auth/s3_body.h"
#include "front/s3/read/s3_copy_source.h"
#include "front/s3/read/s3_read.h"
#include "front/s3/s3_xml.h"
#include "front/s3/upload/s3_upload.h"
#include "object/upload/part_writer.h"
#include "proto/base64.h"

/* Lies in the request's arena. */
typedef struct PartRequest {
    S3Request *request;
    PartTarget target;
    PartWriter *writer;
    uint64_t size;  /* of the body so far */
    bool has_begun; /* the writer has been ready */
    /* Only a copy has a source. */
    S3CopySource source;
    ObjectRange range;
    ObjectReader *reader;
} PartRequest;

static void on_end(S3Request *request) {
    PartRequest *part = request->state;
    part_writer_free(part->writer);
    object_reader_free(part->reader);
}

/* NULL: the request has failed. */
static PartRequest *begin(S3Request *request, const S3RequestOps *ops) {
    const Slice *text = s3_parameter(request, LIT("partNumber"));
    uint64_t number;
    if (!object_is_permitted(&request->access, MAY_PUT, request->key)) {
        s3_fail(request, S3_AccessDenied, NULL);
        return NULL;
    }
    if (!text || slice_parse_u64(*text, &number) != OK || number < 1 || number > UPLOAD_PARTS_MAX) {
        s3_fail_argument(request, "partNumber", text ? *text : LIT(""),
                         "The part number must be an integer from 1 to 10000.");
        return NULL;
    }
    PartRequest *part = arena_alloc(request->arena, sizeof *part);
    *part =
        (PartRequest){.request = request, .target = {s3_upload_name(request), (uint32_t)number}};
    request->state = part;
    request->ops = ops;
    return part;
}

static void begin_writing(PartRequest *part, const PartWriterOps *ops) {
    part->writer = part_writer_new(&part->request->access, &part->target, ops, part);
    if (!part->writer)
        s3_fail(part->request, S3_AccessDenied, NULL);
}

/* ---- UploadPart ---- */

static void fail_too_large(S3Request *request) {
    s3_fail(request, S3_EntityTooLarge, "A part may have 5 GiB at most.");
}

static bool on_body(S3Request *request, ObjectChunk bytes) {
    PartRequest *part = request->state;
    part->size += bytes.bytes.len;
    if (part->size <= UPLOAD_PART_BYTES_MAX)
        return part_writer_add(part->writer, bytes);
    fail_too_large(request);
    return false;
}

static void on_body_end(S3Request *request) {
    part_writer_finish(((PartRequest *)request->state)->writer);
}

static void on_ready_for_body(void *cookie) {
    PartRequest *part = cookie;
    if (part->has_begun)
        s3_resume_body(part->request);
    else
        s3_read_body(part->request);
    part->has_begun = true;
}

static bool verify_body(void *cookie, const Digests *digests) {
    return s3_body_verify(((PartRequest *)cookie)->request, digests);
}

static void on_uploaded(void *cookie, ObjectResult result, const UploadPart *stored) {
    S3Request *request = ((PartRequest *)cookie)->request;
    if (result.status != OBJECT_OK) {
        s3_upload_fail(request, result);
        return;
    }
    Buf text = {0};
    buf_append_char(&text, '"');
    s3_write_part_etag(&text, stored);
    buf_append_char(&text, '"');
    s3_add_header(request, LIT("ETag"), buf_slice(&text));
    if (stored->checksum.kind) {
        buf_clear(&text);
        base64_write(&text, part_checksum_bytes(&stored->checksum));
        s3_add_header(request, s3_checksum_header(request, stored->checksum.kind),
                      buf_slice(&text));
    }
    buf_done(&text);
    s3_respond(request, 200);
}

void s3_upload_part(S3Request *request) {
    static const S3RequestOps ops = {
        .on_body = on_body, .on_body_end = on_body_end, .on_end = on_end};
    static const PartWriterOps writer_ops = {on_ready_for_body, verify_body, on_uploaded};
    PartRequest *part = begin(request, &ops);
    if (!part)
        return;
    part->target.checksum_kind = s3_body_checksum(request);
    part->target.digests = s3_body_digests(request);
    if (!request->has_length && !s3_header(request, LIT("transfer-encoding")))
        s3_fail(request, S3_MissingContentLength, NULL);
    else if (request->has_length && request->length > UPLOAD_PART_BYTES_MAX)
        fail_too_large(request);
    else
        begin_writing(part, &writer_ops);
}

/* ---- UploadPartCopy ---- */

static void on_ready_for_source(void *cookie) {
    PartRequest *part = cookie;
    object_reader_resume(part->reader);
}

static void on_copied(void *cookie, ObjectResult result, const UploadPart *stored) {
    S3Request *request = ((PartRequest *)cookie)->request;
    if (result.status != OBJECT_OK) {
        s3_upload_fail(request, result);
        return;
    }
    Buf xml = {0};
    buf_append_lit(&xml, "<CopyPartResult" S3_XMLNS ">");
    s3_add_part_elements(request, &xml, stored);
    buf_append_lit(&xml, "</CopyPartResult>");
    s3_respond_xml(request, buf_slice(&xml));
    buf_done(&xml);
}

static bool has_range(const S3Request *request) {
    return s3_header(request, LIT("x-amz-copy-source-range")) != NULL;
}

static void on_open(void *cookie, ObjectResult result, const ObjectInfo *info, ObjectRange range) {
    static const PartWriterOps ops = {.on_ready = on_ready_for_source, .on_end = on_copied};
    PartRequest *part = cookie;
    S3Request *request = part->request;
    if (result.status != OBJECT_OK && result.status != OBJECT_BAD_RANGE) {
        s3_fail_copy_source(request, &part->source, part->reader, result);
    } else if (!s3_check_copy_source(request, part->reader, info)) {
        return;
    } else if (result.status != OBJECT_OK ||
               (has_range(request) && range.length != part->range.length)) {
        s3_fail(request, S3_InvalidRange, "The range is not within the source's %llu bytes.",
                (unsigned long long)info->size);
    } else if (range.length > UPLOAD_PART_BYTES_MAX) {
        s3_fail(request, S3_InvalidRequest, "A part may have 5 GiB at most.");
    } else {
        begin_writing(part, &ops);
        s3_keep_waiting(request);
    }
}

static bool on_data(void *cookie, ObjectChunk chunk) {
    PartRequest *part = cookie;
    return part->writer && part_writer_add(part->writer, chunk);
}

static void on_read(void *cookie, ObjectResult result) {
    PartRequest *part = cookie;
    if (result.status != OBJECT_OK)
        s3_fail_with(part->request, result);
    else if (part->writer)
        part_writer_finish(part->writer);
}

static bool read_range(S3Request *request, ObjectRange *out_range) {
    const Slice name = LIT("x-amz-copy-source-range"), unit = LIT("bytes=");
    const Slice *text = s3_header(request, name);
    uint64_t first, last;
    *out_range = OBJECT_WHOLE;
    if (!text)
        return true;
    const Slice numbers = slice_from_at(*text, unit.len);
    const size_t dash = slice_find(numbers, '-');
    if (!slice_starts_with(*text, unit) ||
        slice_parse_u64(slice_first(numbers, dash), &first) != OK ||
        slice_parse_u64(slice_from_at(numbers, dash + 1), &last) != OK || last < first ||
        last > INT64_MAX) {
        s3_fail_argument(request, name.ptr, *text,
                         "The range must be bytes=first-last, with offsets that count from 0.");
        return false;
    }
    *out_range = (ObjectRange){RANGE_BYTES, first, last - first + 1};
    return true;
}

void s3_upload_part_copy(S3Request *request) {
    static const S3RequestOps ops = {.on_end = on_end};
    static const ObjectReaderOps reader_ops = {on_open, on_data, on_read};
    PartRequest *part = begin(request, &ops);
    if (part && s3_read_copy_source(request, &part->source) && read_range(request, &part->range))
        part->reader = object_reader_open(&part->source.access, MAY_GET, part->source.key,
                                          part->range, &reader_ops, part);
}
