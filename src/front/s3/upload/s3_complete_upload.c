/* CompleteMultipartUpload. */
#include "base/bytes.h"
#include "front/s3/read/s3_read.h"
#include "front/s3/s3_options.h"
#include "front/s3/s3_xml.h"
#include "front/s3/upload/s3_upload.h"
#include "front/s3/write/s3_attributes.h"
#include "proto/base64.h"

static void respond(S3Request *request, const MultipartAnswer *answer) {
    const ObjectChecksum *checksum = &answer->checksum;
    Buf xml = {0}, location = {0};
    buf_printf(&location, "%s://%.*s%.*s", request->options->tls.is_set ? "https" : "http",
               SLICE_ARG(request->host), SLICE_ARG(request->raw_path));
    buf_append_lit(&xml, "<CompleteMultipartUploadResult" S3_XMLNS ">");
    xml_add_text(&xml, "Location", buf_slice(&location));
    xml_add_text(&xml, "Bucket", request->bucket);
    xml_add_text(&xml, "Key", request->key);
    xml_add_etag(&xml, answer->etag);
    if (checksum->kind) {
        xml_add_text(&xml, s3_checksum_element(request, checksum->kind), checksum->text);
        xml_add_text(&xml, "ChecksumType", s3_checksum_type(checksum));
    }
    buf_append_lit(&xml, "</CompleteMultipartUploadResult>");
    s3_add_written_headers(request, &answer->report);
    s3_respond_xml(request, buf_slice(&xml));
    buf_done(&xml);
    buf_done(&location);
}

static void on_completed(void *cookie, ObjectResult result, const MultipartAnswer *answer) {
    S3Request *request = cookie;
    if (result.status == OBJECT_OK)
        respond(request, answer);
    else if (answer->fault == FAULT_OTHER)
        s3_upload_fail(request, result);
    else
        s3_fail(request, answer->fault == FAULT_GAP ? S3_InvalidPartOrder : S3_BadDigest, "%.*s",
                SLICE_ARG(result.reason));
}

/* ---- the list ---- */

/* What is no MD5 becomes zeroes, which no part has. */
static void read_etag(Slice text, uint8_t out_md5[UPLOAD_MD5_LEN]) {
    const Slice etag = s3_unquote_etag(slice_trim(text));
    uint8_t md5[UPLOAD_MD5_LEN] = {0};
    if (etag.len != 2 * sizeof md5)
        return;
    for (size_t i = 0; i < etag.len; i++) {
        const int value = hex_digit_value(etag.ptr[i]);
        if (value < 0)
            return;
        md5[i / 2] = (uint8_t)(md5[i / 2] << 4 | value);
    }
    memcpy(out_md5, md5, sizeof md5);
}

/* An empty element is no checksum. False: the request has failed. */
static bool read_checksum(S3Request *request, const XmlElement *element, ListedPart *part) {
    const Slice prefix = LIT("Checksum"), text = slice_trim(element->text);
    if (!slice_starts_with(element->name, prefix) || text.len == 0)
        return true;
    const DigestKind kind = digest_by_name(slice_from_at(element->name, prefix.len));
    if (kind == DIGEST_NONE || kind == DIGEST_MD5) {
        s3_refuse(request, element->name);
        return false;
    }
    Buf bytes = {0};
    const bool is_valid =
        !part->checksum.kind && base64_read(&bytes, text) == OK && bytes.len == digest_len(kind);
    if (is_valid) {
        part->checksum.kind = kind;
        memcpy(part->checksum.bytes, bytes.ptr, bytes.len);
    } else {
        s3_fail(request, S3_InvalidPart, "Part %u is not listed with one valid checksum.",
                part->number);
    }
    buf_done(&bytes);
    return is_valid;
}

static bool read_part(S3Request *request, const XmlElement *element, ListedPart *part) {
    const XmlElement *number = xml_child(element, "PartNumber"), *etag = xml_child(element, "ETag");
    int64_t value;
    if (!slice_equal(element->name, LIT("Part")) || !number || !etag ||
        slice_parse_i64(slice_trim(number->text), &value) != OK) {
        s3_fail(request, S3_MalformedXML, "Each Part needs a PartNumber and an ETag.");
        return false;
    }
    if (value < 1 || value > UPLOAD_PARTS_MAX) {
        s3_fail_argument(request, "PartNumber", number->text,
                         "The part number must be an integer from 1 to 10000.");
        return false;
    }
    part->number = (uint32_t)value;
    read_etag(etag->text, part->md5);
    for (const XmlElement *child = element->first; child; child = child->next)
        if (!read_checksum(request, child, part))
            return false;
    return true;
}

static bool read_parts(S3Request *request, const XmlElement *root, Completion *completion) {
    size_t count = 0;
    if (!root || !root->first || !slice_equal(root->name, LIT("CompleteMultipartUpload"))) {
        s3_fail(request, S3_MalformedXML, "The body must list at least one part.");
        return false;
    }
    for (const XmlElement *element = root->first; element; element = element->next)
        count += count < UPLOAD_PARTS_MAX; /* more cannot ascend */
    ListedPart *parts = arena_alloc(request->arena, count * sizeof *parts);
    count = 0;
    for (const XmlElement *element = root->first; element; element = element->next) {
        ListedPart part = {0};
        if (!read_part(request, element, &part))
            return false;
        if (count && part.number <= parts[count - 1].number) {
            s3_fail(request, S3_InvalidPartOrder, NULL);
            return false;
        }
        parts[count++] = part;
    }
    completion->parts = parts;
    completion->part_count = count;
    return true;
}

/* ---- the request ---- */

static bool read_object_checksum(S3Request *request, ObjectChecksum *checksum) {
    for (DigestKind kind = DIGEST_SHA1; kind < DIGEST_KINDS; kind++) {
        const Slice *text = s3_header(request, s3_checksum_header(request, kind));
        if (text && checksum->kind) {
            s3_fail(request, S3_InvalidRequest, "The request may have only one checksum.");
            return false;
        }
        if (text) {
            checksum->kind = kind;
            checksum->text = *text;
        }
    }
    return true;
}

static bool read_size(S3Request *request, Completion *completion) {
    const Slice *size = s3_header(request, LIT("x-amz-mp-object-size"));
    completion->has_size = size != NULL;
    if (!size || slice_parse_u64(*size, &completion->size) == OK)
        return true;
    s3_fail(request, S3_InvalidRequest, "x-amz-mp-object-size must be a number of bytes.");
    return false;
}

static void on_document(S3Request *request, const XmlElement *root) {
    Completion completion = {0};
    if (!s3_read_condition(request, &completion.condition) || !read_size(request, &completion) ||
        !s3_read_checksum_type(request, &completion.has_checksum_type,
                               &completion.checksum.is_composite) ||
        !read_object_checksum(request, &completion.checksum) ||
        !read_parts(request, root, &completion))
        return;
    Multipart *multipart = multipart_complete(&request->access, s3_upload_name(request),
                                              &completion, on_completed, request);
    s3_await_multipart(request, NULL, multipart);
    if (multipart)
        s3_keep_waiting(request);
}

void s3_complete_upload(S3Request *request) {
    if (object_is_permitted(&request->access, MAY_PUT, request->key))
        s3_read_xml(request, on_document);
    else
        s3_fail(request, S3_AccessDenied, NULL);
}
