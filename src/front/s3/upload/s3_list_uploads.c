/* ListParts and ListMultipartUploads. */
#include "base/bytes.h"
#include "base/mem.h"
#include "base/vec.h"
#include "front/s3/bucket/s3_list_text.h"
#include "front/s3/read/s3_read.h"
#include "front/s3/read/s3_versions.h"
#include "front/s3/s3_xml.h"
#include "front/s3/upload/s3_upload.h"

enum { PAGE_LEN_MAX = 1000 };

static bool read_page_len(S3Request *request, Slice parameter, uint64_t *out_max) {
    if (!s3_read_count(request, parameter, PAGE_LEN_MAX, out_max))
        return false;
    *out_max = *out_max < PAGE_LEN_MAX ? *out_max : PAGE_LEN_MAX;
    return true;
}

/* The elements of an upload that both listings have. */
static void add_upload_elements(const S3Request *request, Buf *xml,
                                const ObjectChecksum *checksum) {
    xml_add_owner(xml, "Initiator", request->owner);
    xml_add_owner(xml, "Owner", request->owner);
    xml_add_text(xml, "StorageClass", LIT("STANDARD"));
    if (checksum->kind) {
        xml_add_text(xml, "ChecksumAlgorithm", digest_name(checksum->kind));
        xml_add_text(xml, "ChecksumType", s3_checksum_type(checksum));
    }
}

/* ---- ListParts ---- */

typedef struct PartPage {
    S3Multipart waiting;
    uint64_t after, max;
    bool is_url;
} PartPage;

static void on_parts(void *cookie, ObjectResult result, const MultipartAnswer *answer) {
    S3Request *request = cookie;
    const PartPage *page = request->state;
    if (result.status != OBJECT_OK) {
        s3_upload_fail(request, result);
        return;
    }
    Buf xml = {0};
    s3_add_abort_headers(request, &answer->report);
    buf_append_lit(&xml, "<ListPartsResult" S3_XMLNS ">");
    xml_add_text(&xml, "Bucket", request->bucket);
    if (page->is_url)
        s3_add_name(&xml, "Key", request->key, true);
    else
        xml_add_text(&xml, "Key", request->key);
    xml_add_text(&xml, "UploadId", s3_upload_name(request).id);
    add_upload_elements(request, &xml, &answer->checksum);
    xml_add_u64(&xml, "PartNumberMarker", page->after);
    xml_add_u64(&xml, "NextPartNumberMarker",
                answer->count ? answer->parts[answer->count - 1].number : 0);
    xml_add_u64(&xml, "MaxParts", page->max);
    xml_add_bool(&xml, "IsTruncated", answer->has_more && page->max > 0);
    for (const UploadPart *part = answer->parts; part < answer->parts + answer->count; part++) {
        buf_append_lit(&xml, "<Part>");
        xml_add_u64(&xml, "PartNumber", part->number);
        xml_add_u64(&xml, "Size", part->size);
        s3_add_part_elements(request, &xml, part);
        buf_append_lit(&xml, "</Part>");
    }
    buf_append_lit(&xml, "</ListPartsResult>");
    s3_respond_xml(request, buf_slice(&xml));
    buf_done(&xml);
}

void s3_list_parts(S3Request *request) {
    PartPage *page = arena_zalloc(request->arena, sizeof *page);
    if (s3_read_count(request, LIT("part-number-marker"), 0, &page->after) &&
        read_page_len(request, LIT("max-parts"), &page->max) &&
        s3_read_encoding(request, &page->is_url))
        s3_await_multipart(request, &page->waiting,
                           multipart_list_parts(&request->access, s3_upload_name(request),
                                                page->after, page->max, on_parts, request));
}

/* ---- ListMultipartUploads ----
 *
 * The uploads come by age. The page keeps the first ones by key and id, and one more. */

/* An upload, or a common prefix, which has an empty id. */
typedef struct PageEntry {
    OpenUpload upload;
    char texts[];
} PageEntry;

typedef struct UploadPage {
    Multipart *multipart;
    Slice prefix, delimiter;
    UploadName marker;
    uint64_t max;
    bool is_url;
    VEC(PageEntry *) entries;
} UploadPage;

static int compare_names(UploadName a, UploadName b) {
    const int order = slice_compare(a.key, b.key);
    return order ? order : slice_compare(a.id, b.id);
}

/* False: the page does not show it. */
static bool name_on_page(const UploadPage *page, UploadName *name) {
    if (!slice_starts_with(name->key, page->prefix))
        return false;
    const Slice rest = slice_from_at(name->key, page->prefix.len);
    const size_t at = page->delimiter.len ? slice_find_slice(rest, page->delimiter) : rest.len;
    if (at < rest.len)
        *name = (UploadName){slice_first(name->key, page->prefix.len + at + page->delimiter.len)};
    return page->marker.id.len ? compare_names(*name, page->marker) > 0
                               : slice_compare(name->key, page->marker.key) > 0;
}

static PageEntry *entry_new(OpenUpload upload) {
    const UploadName name = upload.name;
    PageEntry *entry = mem_alloc(sizeof *entry + name.key.len + name.id.len);
    char *id = bytes_put(entry->texts, name.key);
    (void)bytes_put(id, name.id);
    entry->upload = upload;
    entry->upload.name = (UploadName){{entry->texts, name.key.len}, {id, name.id.len}};
    return entry;
}

static void offer(UploadPage *page, OpenUpload upload) {
    size_t low = 0, high = page->entries.len;
    if (!name_on_page(page, &upload.name))
        return;
    while (low < high) {
        const size_t middle = (low + high) / 2;
        const int order = compare_names(upload.name, page->entries.at[middle]->upload.name);
        if (order == 0)
            return;
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    vec_reserve(&page->entries, 1);
    memmove(page->entries.at + low + 1, page->entries.at + low,
            (page->entries.len++ - low) * sizeof(PageEntry *));
    page->entries.at[low] = entry_new(upload);
    if (page->entries.len > page->max + 1)
        mem_free(vec_pop(&page->entries));
}

static void add_entries(const S3Request *request, Buf *xml, size_t count) {
    const UploadPage *page = request->state;
    for (size_t i = 0; i < count; i++) {
        const OpenUpload *upload = &page->entries.at[i]->upload;
        if (!upload->name.id.len)
            continue;
        buf_append_lit(xml, "<Upload>");
        s3_add_name(xml, "Key", upload->name.key, page->is_url);
        xml_add_text(xml, "UploadId", upload->name.id);
        add_upload_elements(request, xml,
                            &(ObjectChecksum){upload->checksum_kind, upload->is_composite});
        xml_add_time(xml, "Initiated", upload->time_ns);
        buf_append_lit(xml, "</Upload>");
    }
    for (size_t i = 0; i < count; i++) {
        const UploadName *name = &page->entries.at[i]->upload.name;
        if (name->id.len)
            continue;
        buf_append_lit(xml, "<CommonPrefixes>");
        s3_add_name(xml, "Prefix", name->key, page->is_url);
        buf_append_lit(xml, "</CommonPrefixes>");
    }
}

static void respond_with_page(S3Request *request) {
    const UploadPage *page = request->state;
    const size_t count = page->entries.len < page->max ? page->entries.len : page->max;
    const UploadName last = count ? page->entries.at[count - 1]->upload.name : (UploadName){0};
    Buf xml = {0};
    buf_append_lit(&xml, "<ListMultipartUploadsResult" S3_XMLNS ">");
    xml_add_text(&xml, "Bucket", request->bucket);
    s3_add_name(&xml, "KeyMarker", page->marker.key, page->is_url);
    xml_add_text(&xml, "UploadIdMarker", page->marker.id);
    s3_add_name(&xml, "NextKeyMarker", last.key, page->is_url);
    xml_add_text(&xml, "NextUploadIdMarker", last.id);
    if (page->delimiter.len)
        s3_add_name(&xml, "Delimiter", page->delimiter, page->is_url);
    if (s3_parameter(request, LIT("prefix")))
        s3_add_name(&xml, "Prefix", page->prefix, page->is_url);
    xml_add_u64(&xml, "MaxUploads", page->max);
    if (page->is_url)
        xml_add_text(&xml, "EncodingType", LIT("url"));
    xml_add_bool(&xml, "IsTruncated", count > 0 && page->entries.len > count);
    add_entries(request, &xml, count);
    buf_append_lit(&xml, "</ListMultipartUploadsResult>");
    s3_respond_xml(request, buf_slice(&xml));
    buf_done(&xml);
}

static void on_uploads(void *cookie, ObjectResult result, const MultipartAnswer *answer) {
    S3Request *request = cookie;
    if (result.status != OBJECT_OK) {
        s3_fail_with(request, result);
        return;
    }
    for (size_t i = 0; i < answer->count; i++)
        offer(request->state, answer->uploads[i]);
    if (!answer->has_more)
        respond_with_page(request);
}

static void on_end(S3Request *request) {
    UploadPage *page = request->state;
    multipart_free(page->multipart);
    while (page->entries.len)
        mem_free(vec_pop(&page->entries));
    vec_done(&page->entries);
}

static Slice text_of(const S3Request *request, Slice parameter) {
    const Slice *text = s3_parameter(request, parameter);
    return text ? *text : LIT("");
}

void s3_list_uploads(S3Request *request) {
    static const S3RequestOps ops = {.on_end = on_end};
    UploadPage *page = arena_zalloc(request->arena, sizeof *page);
    if (!read_page_len(request, LIT("max-uploads"), &page->max) ||
        !s3_read_encoding(request, &page->is_url))
        return;
    page->prefix = text_of(request, LIT("prefix"));
    page->delimiter = text_of(request, LIT("delimiter"));
    page->marker.key = text_of(request, LIT("key-marker"));
    if (page->marker.key.len)
        page->marker.id = text_of(request, LIT("upload-id-marker"));
    request->state = page;
    request->ops = &ops;
    page->multipart = multipart_list(&request->access, on_uploads, request);
    if (!page->multipart)
        s3_fail(request, S3_AccessDenied, NULL);
}
