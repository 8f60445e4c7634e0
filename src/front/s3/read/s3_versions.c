#include "front/s3/read/s3_versions.h"

#include "front/s3/read/s3_read.h"
#include "object/version/versions.h"

bool s3_read_version(S3Request *request, Slice text, uint64_t *out_id) {
    if (version_id_parse(text, out_id))
        return true;
    s3_fail_argument(request, "versionId", text, "The version id is invalid.");
    return false;
}

bool s3_check_version_parameter(S3Request *request) {
    const Slice *text = s3_parameter(request, LIT("versionId"));
    return !text || s3_read_version(request, *text, &request->access.version);
}

static void add_version(S3Request *request, const ObjectReport *report,
                        void (*add)(S3Request *, Slice name, Slice value)) {
    const uint64_t id = request->access.version ? request->access.version : report->version_id;
    if (id)
        add(request, LIT("x-amz-version-id"), version_id_text(request->arena, id));
    if (report->is_marker)
        add(request, LIT("x-amz-delete-marker"), LIT("true"));
}

void s3_add_version_headers(S3Request *request, const ObjectReport *report) {
    add_version(request, report, s3_add_header);
}

void s3_add_expiration_header(S3Request *request, const ObjectReport *report) {
    const Slice id = report->expiry.rule_id;
    Buf text = {0};
    if (id.len == 0)
        return;
    buf_append_lit(&text, "expiry-date=\"");
    s3_write_http_date(&text, report->expiry.due_ns);
    buf_append_lit(&text, "\", rule-id=\"");
    for (size_t i = 0; i < id.len; i++) { /* URL-encoded */
        const unsigned char c = (unsigned char)id.ptr[i];
        buf_printf(&text, c <= ' ' || c > '~' || strchr("\"%+,\\", c) ? "%%%02X" : "%c", c);
    }
    buf_append_char(&text, '"');
    s3_add_header(request, LIT("x-amz-expiration"), buf_slice(&text));
    buf_done(&text);
}

/* S3 names no version after a write while versioning is suspended. */
void s3_add_written_headers(S3Request *request, const ObjectReport *report) {
    if (report->version_id != VERSION_NULL)
        s3_add_version_headers(request, report);
    s3_add_expiration_header(request, report);
}

void s3_add_abort_headers(S3Request *request, const ObjectReport *report) {
    if (report->expiry.rule_id.len == 0)
        return;
    s3_add_time_header(request, LIT("x-amz-abort-date"), report->expiry.due_ns);
    s3_add_header(request, LIT("x-amz-abort-rule-id"), report->expiry.rule_id);
}

static void fail_on_marker(S3Request *request, const ObjectReport *report) {
    Buf date = {0};
    add_version(request, report, s3_add_lasting_header);
    if (!request->access.version && s3_is_read(request) && !s3_parameter(request, LIT("tagging"))) {
        s3_fail(request, S3_NoSuchKey, NULL);
        return;
    }
    s3_write_http_date(&date, (int64_t)report->version_id); /* an id is the time of its commit */
    if (report->version_id != VERSION_NULL)
        s3_add_lasting_header(request, LIT("Last-Modified"), buf_slice(&date));
    buf_done(&date);
    s3_add_lasting_header(request, LIT("Allow"), LIT("DELETE"));
    s3_add_error_detail(request, "ResourceType", LIT("DeleteMarker"));
    s3_fail(request, S3_MethodNotAllowed, "The version is a delete marker.");
}

void s3_fail_version(S3Request *request, ObjectResult result, const ObjectReport *report) {
    const uint64_t id = request->access.version;
    if (result.status == OBJECT_NOT_FOUND && report->is_marker) {
        fail_on_marker(request, report);
    } else if (result.status == OBJECT_NOT_FOUND && id &&
               (id != VERSION_NULL || report->version_id)) {
        s3_add_error_detail(request, "Key", request->key);
        s3_add_error_detail(request, "VersionId", version_id_text(request->arena, id));
        s3_fail(request, S3_NoSuchVersion, NULL);
    } else {
        s3_fail_with(request, result);
    }
}
