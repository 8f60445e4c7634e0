/* What s3_upload.h shares, and the operations that begin and abort an upload. */
#include "front/s3/upload/s3_upload.h"

#include "base/ascii.h"
#include "front/s3/read/s3_read.h"
#include "front/s3/read/s3_versions.h"
#include "front/s3/s3_xml.h"
#include "front/s3/write/s3_attributes.h"
#include "proto/base64.h"

UploadName s3_upload_name(const S3Request *request) {
    return (UploadName){request->key, *s3_parameter(request, LIT("uploadId"))};
}

void s3_upload_fail(S3Request *request, ObjectResult result) {
    if (result.status == OBJECT_NO_UPLOAD)
        s3_add_error_detail(request, "UploadId", s3_upload_name(request).id);
    s3_fail_with(request, result);
}

static void on_end(S3Request *request) {
    multipart_free(((S3Multipart *)request->state)->multipart);
}

void s3_await_multipart(S3Request *request, S3Multipart *state, Multipart *multipart) {
    static const S3RequestOps ops = {.on_end = on_end};
    if (!multipart) {
        s3_fail(request, S3_AccessDenied, NULL);
        return;
    }
    if (!state)
        state = arena_alloc(request->arena, sizeof *state);
    state->multipart = multipart;
    request->state = state;
    request->ops = &ops;
}

/* ---- checksums ---- */

bool s3_read_checksum_type(S3Request *request, bool *out_is_given, bool *out_is_composite) {
    const Slice *type = s3_header(request, LIT("x-amz-checksum-type"));
    *out_is_given = type != NULL;
    *out_is_composite = type && slice_equal_ignoring_case(*type, LIT("COMPOSITE"));
    if (!type || *out_is_composite || slice_equal_ignoring_case(*type, LIT("FULL_OBJECT")))
        return true;
    s3_fail(request, S3_InvalidRequest, "x-amz-checksum-type must be COMPOSITE or FULL_OBJECT.");
    return false;
}

Slice s3_checksum_header(const S3Request *request, DigestKind kind) {
    const Slice name = digest_name(kind);
    Buf text = {0};
    buf_append_lit(&text, "x-amz-checksum-");
    for (size_t i = 0; i < name.len; i++)
        buf_append_char(&text, ascii_lower(name.ptr[i]));
    const Slice header = arena_copy(request->home->turn, buf_slice(&text));
    buf_done(&text);
    return header;
}

const char *s3_checksum_element(const S3Request *request, DigestKind kind) {
    Buf text = {0};
    buf_printf(&text, "Checksum%.*s", SLICE_ARG(digest_name(kind)));
    const Slice element = arena_copy(request->home->turn, buf_slice(&text));
    buf_done(&text);
    return element.ptr;
}

void s3_write_part_etag(Buf *out, const UploadPart *part) {
    digest_write_hex(out, slice_from(part->md5, UPLOAD_MD5_LEN));
}

void s3_add_part_elements(const S3Request *request, Buf *out, const UploadPart *part) {
    Buf text = {0};
    xml_add_time(out, "LastModified", part->time_ns);
    s3_write_part_etag(&text, part);
    xml_add_etag(out, buf_slice(&text));
    if (part->checksum.kind) {
        buf_clear(&text);
        base64_write(&text, part_checksum_bytes(&part->checksum));
        xml_add_text(out, s3_checksum_element(request, part->checksum.kind), buf_slice(&text));
    }
    buf_done(&text);
}

/* ---- CreateMultipartUpload ---- */

typedef struct Creation {
    S3Multipart waiting;
    ObjectChecksum checksum;
} Creation;

static bool read_checksum(S3Request *request, ObjectChecksum *out) {
    bool has_type;
    if (!s3_read_checksum_algorithm(request, &out->kind) ||
        !s3_read_checksum_type(request, &has_type, &out->is_composite))
        return false;
    if (!has_type) {
        out->is_composite = out->kind && out->kind != DIGEST_CRC64NVME;
        return true;
    }
    if (!out->kind)
        s3_fail(request, S3_InvalidRequest, "x-amz-checksum-type needs x-amz-checksum-algorithm.");
    else if (out->is_composite ? out->kind == DIGEST_CRC64NVME : !upload_can_combine(out->kind))
        s3_fail(request, S3_InvalidRequest, "The checksum type %.*s cannot be used with %.*s.",
                SLICE_ARG(s3_checksum_type(out)), SLICE_ARG(digest_name(out->kind)));
    else
        return true;
    return false;
}

static void on_created(void *cookie, ObjectResult result, const MultipartAnswer *answer) {
    S3Request *request = cookie;
    const ObjectChecksum *checksum = &((const Creation *)request->state)->checksum;
    if (result.status != OBJECT_OK) {
        s3_fail_with(request, result);
        return;
    }
    s3_add_abort_headers(request, &answer->report);
    if (checksum->kind) {
        s3_add_header(request, LIT("x-amz-checksum-algorithm"), digest_name(checksum->kind));
        s3_add_header(request, LIT("x-amz-checksum-type"), s3_checksum_type(checksum));
    }
    Buf xml = {0};
    buf_append_lit(&xml, "<InitiateMultipartUploadResult" S3_XMLNS ">");
    xml_add_text(&xml, "Bucket", request->bucket);
    xml_add_text(&xml, "Key", request->key);
    xml_add_text(&xml, "UploadId", answer->id);
    buf_append_lit(&xml, "</InitiateMultipartUploadResult>");
    s3_respond_xml(request, buf_slice(&xml));
    buf_done(&xml);
}

void s3_create_upload(S3Request *request) {
    Creation *creation = arena_zalloc(request->arena, sizeof *creation);
    UploadHead head = {.stage = UPLOAD_OPEN, .key = request->key};
    if (!s3_check_key(request) ||
        !s3_read_attributes(request, request->headers, &head.attributes) ||
        !read_checksum(request, &creation->checksum))
        return;
    head.checksum_kind = creation->checksum.kind;
    head.is_composite = creation->checksum.is_composite;
    s3_await_multipart(request, &creation->waiting,
                       multipart_create(&request->access, &head, on_created, request));
}

/* ---- AbortMultipartUpload ---- */

static void on_aborted(void *cookie, ObjectResult result, const MultipartAnswer *answer) {
    if (result.status == OBJECT_OK)
        s3_respond(cookie, 204);
    else
        s3_upload_fail(cookie, result);
}

void s3_abort_upload(S3Request *request) {
    s3_await_multipart(
        request, NULL,
        multipart_abort(&request->access, s3_upload_name(request), on_aborted, request));
}
