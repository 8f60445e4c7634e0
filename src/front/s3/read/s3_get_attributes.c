/* GetObjectAttributes. */
#include <stdio.h>

#include "front/s3/read/s3_read.h"
#include "front/s3/s3_xml.h"

enum { PARTS_PER_PAGE_MAX = 1000 };

typedef enum Attribute {
    ATTRIBUTE_ETAG,
    ATTRIBUTE_CHECKSUM,
    ATTRIBUTE_PARTS,
    ATTRIBUTE_STORAGE_CLASS,
    ATTRIBUTE_SIZE,
    ATTRIBUTES,
} Attribute;

static const Slice NAMES[ATTRIBUTES] = {LIT("ETag"), LIT("Checksum"), LIT("ObjectParts"),
                                        LIT("StorageClass"), LIT("ObjectSize")};

typedef struct GetAttributes {
    S3Request *request;
    ObjectReader *reader;
    bool is_wanted[ATTRIBUTES];
    uint64_t marker, max_parts;
} GetAttributes;

static void add_checksum(Buf *xml, DigestKind kind, Slice value) {
    char name[32];
    (void)snprintf(name, sizeof name, "Checksum%.*s", SLICE_ARG(digest_name(kind)));
    xml_add_text(xml, name, value);
}

/* Only here a composite checksum comes without its number of parts. */
static void add_object_checksum(Buf *xml, const ObjectChecksum *checksum) {
    buf_append_lit(xml, "<Checksum>");
    add_checksum(xml, checksum->kind, slice_first(checksum->text, slice_find(checksum->text, '-')));
    xml_add_text(xml, "ChecksumType", s3_checksum_type(checksum));
    buf_append_lit(xml, "</Checksum>");
}

/* Parts count from 1 without gaps, as for the parameter partNumber. */
static void add_parts(Buf *xml, const GetAttributes *get, const ObjectInfo *info) {
    const uint64_t count = info->part_count, from = get->marker < count ? get->marker : count;
    const uint64_t to = count - from < get->max_parts ? count : from + get->max_parts;
    buf_append_lit(xml, "<ObjectParts>");
    xml_add_u64(xml, "PartsCount", count);
    xml_add_u64(xml, "PartNumberMarker", get->marker);
    xml_add_u64(xml, "NextPartNumberMarker", to);
    xml_add_u64(xml, "MaxParts", get->max_parts);
    xml_add_bool(xml, "IsTruncated", to < count);
    for (uint64_t i = from; i < to; i++) {
        const ObjectPartInfo *part = &info->parts[i];
        buf_append_lit(xml, "<Part>");
        xml_add_u64(xml, "PartNumber", i + 1);
        xml_add_u64(xml, "Size", part->size);
        if (info->checksum.kind != DIGEST_NONE && part->checksum.len)
            add_checksum(xml, info->checksum.kind, part->checksum);
        buf_append_lit(xml, "</Part>");
    }
    buf_append_lit(xml, "</ObjectParts>");
}

static void respond(const GetAttributes *get, const ObjectInfo *info) {
    Buf xml = {0};
    buf_append_lit(&xml, "<GetObjectAttributesResponse" S3_XMLNS ">");
    if (get->is_wanted[ATTRIBUTE_ETAG])
        xml_add_text(&xml, "ETag", info->etag); /* without quotes, unlike all others */
    if (get->is_wanted[ATTRIBUTE_CHECKSUM] && info->checksum.kind != DIGEST_NONE)
        add_object_checksum(&xml, &info->checksum);
    if (get->is_wanted[ATTRIBUTE_PARTS] && info->part_count)
        add_parts(&xml, get, info);
    if (get->is_wanted[ATTRIBUTE_STORAGE_CLASS])
        xml_add_text(&xml, "StorageClass", LIT("STANDARD"));
    if (get->is_wanted[ATTRIBUTE_SIZE])
        xml_add_u64(&xml, "ObjectSize", info->size);
    buf_append_lit(&xml, "</GetObjectAttributesResponse>");
    s3_add_version_headers(get->request, object_reader_report(get->reader));
    s3_add_time_header(get->request, LIT("Last-Modified"), info->time_ns);
    s3_respond_xml(get->request, buf_slice(&xml));
    buf_done(&xml);
}

static void on_open(void *cookie, ObjectResult result, const ObjectInfo *info, ObjectRange range) {
    (void)range;
    GetAttributes *get = cookie;
    if (result.status != OBJECT_OK)
        s3_fail_version(get->request, result, object_reader_report(get->reader));
    else if (s3_check_conditions(get->request, info))
        respond(get, info);
    object_reader_free(get->reader);
    get->reader = NULL;
}

static void on_end(S3Request *request) {
    object_reader_free(((GetAttributes *)request->state)->reader);
}

static bool read_wanted(GetAttributes *get) {
    const Slice *header = s3_header(get->request, LIT("x-amz-object-attributes"));
    if (!header || header->len == 0) {
        s3_fail(get->request, S3_InvalidRequest,
                "The header x-amz-object-attributes is missing or empty.");
        return false;
    }
    for (Slice rest = *header, name; slice_cut(&rest, ',', &name);) {
        size_t i = 0;
        while (i < ATTRIBUTES && !slice_equal(NAMES[i], slice_trim(name)))
            i++;
        if (i == ATTRIBUTES) {
            s3_fail_argument(get->request, "x-amz-object-attributes", name,
                             "The attributes are ETag, Checksum, ObjectParts, StorageClass and "
                             "ObjectSize.");
            return false;
        }
        get->is_wanted[i] = true;
    }
    return true;
}

/* *number stays if the header is absent. */
static bool read_number(S3Request *request, const char *name, uint64_t *number) {
    const Slice *header = s3_header(request, slice_of_text(name));
    if (!header || (slice_parse_u64(*header, number) == OK && *number <= INT32_MAX))
        return true;
    s3_fail_argument(request, name, *header, "The value must be an integer from 0 to 2147483647.");
    return false;
}

void s3_get_object_attributes(S3Request *request) {
    static const S3RequestOps ops = {.on_end = on_end};
    static const ObjectReaderOps reader_ops = {.on_open = on_open}; /* which frees the reader */
    GetAttributes *get = arena_alloc(request->arena, sizeof *get);
    *get = (GetAttributes){.request = request, .max_parts = PARTS_PER_PAGE_MAX};
    if (!s3_check_version_parameter(request) || !read_wanted(get) ||
        !read_number(request, "x-amz-max-parts", &get->max_parts) ||
        !read_number(request, "x-amz-part-number-marker", &get->marker))
        return;
    if (get->max_parts > PARTS_PER_PAGE_MAX)
        get->max_parts = PARTS_PER_PAGE_MAX;
    request->state = get;
    request->ops = &ops;
    get->reader = object_reader_open(&request->access, MAY_GET, request->key,
                                     (ObjectRange){RANGE_NONE, 0, 0}, &reader_ops, get);
}
