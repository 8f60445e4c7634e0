#include "front/s3/bucket/s3_list_objects.h"

#include "front/s3/bucket/s3_list_text.h"
#include "front/s3/s3_xml.h"
#include "object/bucket/object_list.h"
#include "object/version/versions.h"

typedef enum ListForm { FORM_V1, FORM_V2, FORM_VERSIONS } ListForm;

typedef struct Listing {
    S3Request *request;
    ListForm form;
    ListQuery query;
    uint64_t max_keys; /* as asked for */
    bool is_url, shows_owner;
    ObjectList *list;
} Listing;

static void add_version(Buf *out, const Listing *listing, const ListEntry *entry) {
    xml_add_text(out, "VersionId",
                 version_id_text(listing->request->home->turn, entry->version_id));
    xml_add_bool(out, "IsLatest", !entry->is_noncurrent);
    xml_add_time_ms(out, "LastModified", entry->time_ns);
}

static void add_delete_marker(Buf *out, const Listing *listing, const ListEntry *entry,
                              Slice owner) {
    buf_append_lit(out, "<DeleteMarker>");
    s3_add_name(out, "Key", entry->name, listing->is_url);
    add_version(out, listing, entry);
    buf_append(out, owner);
    buf_append_lit(out, "</DeleteMarker>");
}

static void add_object(Buf *out, const Listing *listing, const ListEntry *entry, Slice owner) {
    buf_append(out, listing->form == FORM_VERSIONS ? LIT("<Version>") : LIT("<Contents>"));
    s3_add_name(out, "Key", entry->name, listing->is_url);
    if (listing->form == FORM_VERSIONS)
        add_version(out, listing, entry);
    else
        xml_add_time(out, "LastModified", entry->time_ns);
    xml_add_etag(out, entry->etag);
    if (entry->checksum != DIGEST_NONE) {
        xml_add_text(out, "ChecksumAlgorithm", digest_name(entry->checksum));
        xml_add_text(out, "ChecksumType",
                     entry->is_checksum_composite ? LIT("COMPOSITE") : LIT("FULL_OBJECT"));
    }
    xml_add_u64(out, "Size", entry->size);
    buf_append(out, owner);
    buf_append_lit(out, "<StorageClass>STANDARD</StorageClass>");
    buf_append(out, listing->form == FORM_VERSIONS ? LIT("</Version>") : LIT("</Contents>"));
}

static void add_entries(Buf *out, const Listing *listing, const ListPage *page) {
    Buf owner = {0};

    if (listing->shows_owner)
        xml_add_owner(&owner, "Owner", listing->request->owner);
    for (size_t i = 0; i < page->count; i++)
        if (page->entries[i].kind == LIST_MARKER)
            add_delete_marker(out, listing, &page->entries[i], buf_slice(&owner));
        else if (page->entries[i].kind != LIST_FOLDER)
            add_object(out, listing, &page->entries[i], buf_slice(&owner));
    for (size_t i = 0; i < page->count; i++) {
        if (page->entries[i].kind != LIST_FOLDER)
            continue;
        buf_append_lit(out, "<CommonPrefixes>");
        s3_add_name(out, "Prefix", page->entries[i].name, listing->is_url);
        buf_append_lit(out, "</CommonPrefixes>");
    }
    buf_done(&owner);
}

/* Where this page has begun, and where the next one does. */
static void add_markers(Buf *out, const Listing *listing, const ListPage *page) {
    const S3Request *request = listing->request;
    const ListEntry *last = page->has_more ? &page->entries[page->count - 1] : NULL;
    const Slice *token = s3_parameter(request, LIT("continuation-token"));
    const Slice *start = s3_parameter(request, LIT("start-after"));

    switch (listing->form) {
    case FORM_V1:
        s3_add_name(out, "Marker", listing->query.after, listing->is_url);
        if (last && listing->query.delimiter.len)
            s3_add_name(out, "NextMarker", last->name, listing->is_url);
        break;
    case FORM_V2:
        if (start)
            s3_add_name(out, "StartAfter", *start, listing->is_url);
        if (token)
            xml_add_text(out, "ContinuationToken", *token);
        if (last)
            s3_add_token(out, "NextContinuationToken", last->name);
        xml_add_u64(out, "KeyCount", page->count);
        break;
    case FORM_VERSIONS:
        s3_add_name(out, "KeyMarker", listing->query.after, listing->is_url);
        xml_add_text(out, "VersionIdMarker", s3_parameter_text(request, LIT("version-id-marker")));
        if (last)
            s3_add_name(out, "NextKeyMarker", last->name, listing->is_url);
        /* The number of a null version keeps its place even if that is deleted meanwhile. */
        if (last)
            xml_add_text(out, "NextVersionIdMarker",
                         version_id_text(request->arena, last->version));
        break;
    }
}

/* In the first form, some SDKs decode the Prefix and ask for the next page with it, and boto3 does
 * not decode it. So it is encoded only if decoding would change it, or XML cannot hold it. */
static bool encodes_prefix(const Listing *listing) {
    const Slice prefix = listing->query.prefix;
    if (!listing->is_url || listing->form != FORM_V1)
        return listing->is_url;
    return slice_find(prefix, '%') < prefix.len || slice_find(prefix, '+') < prefix.len ||
           !xml_can_hold(prefix);
}

static void on_page(void *cookie, ObjectResult result, const ListPage *page) {
    const Listing *listing = cookie;
    const char *root = listing->form == FORM_VERSIONS ? "ListVersionsResult" : "ListBucketResult";
    Buf out = {0};

    if (result.status != OBJECT_OK) {
        s3_fail_with(listing->request, result);
        return;
    }
    buf_printf(&out, "<%s" S3_XMLNS ">", root);
    xml_add_text(&out, "Name", listing->request->bucket);
    s3_add_name(&out, "Prefix", listing->query.prefix, encodes_prefix(listing));
    add_markers(&out, listing, page);
    xml_add_u64(&out, "MaxKeys", listing->max_keys);
    if (listing->query.delimiter.len)
        s3_add_name(&out, "Delimiter", listing->query.delimiter, listing->is_url);
    if (listing->is_url)
        xml_add_text(&out, "EncodingType", LIT("url"));
    xml_add_bool(&out, "IsTruncated", page->has_more);
    add_entries(&out, listing, page);
    buf_printf(&out, "</%s>", root);
    s3_respond_xml(listing->request, buf_slice(&out));
    buf_done(&out);
}

static void on_end(S3Request *request) {
    object_list_free(((Listing *)request->state)->list);
}

static bool read_version_marker(S3Request *request, ListQuery *query) {
    const Slice marker = s3_parameter_text(request, LIT("version-id-marker"));
    query->scope = LIST_VERSIONS;
    if (marker.len && !query->after.len)
        s3_fail(request, S3_InvalidArgument, "A version-id-marker needs a key-marker.");
    else if (marker.len && !version_id_parse(marker, &query->after_version))
        s3_fail(request, S3_InvalidArgument, "The version-id-marker is no version id.");
    else
        return true;
    return false;
}

static void begin(S3Request *request, ListForm form, Slice after, bool shows_owner) {
    static const S3RequestOps ops = {.on_end = on_end};
    Listing *listing = arena_alloc(request->arena, sizeof *listing);

    *listing = (Listing){.request = request,
                         .form = form,
                         .query = {.prefix = s3_parameter_text(request, LIT("prefix")),
                                   .delimiter = s3_parameter_text(request, LIT("delimiter")),
                                   .after = after},
                         .shows_owner = shows_owner};
    if (!s3_read_count(request, LIT("max-keys"), LIST_ENTRIES_MAX, &listing->max_keys) ||
        !s3_read_encoding(request, &listing->is_url) ||
        (form == FORM_VERSIONS && !read_version_marker(request, &listing->query)))
        return;
    listing->query.max =
        listing->max_keys < LIST_ENTRIES_MAX ? listing->max_keys : LIST_ENTRIES_MAX;
    request->state = listing;
    request->ops = &ops;
    listing->list =
        object_list_open(&request->access, form == FORM_VERSIONS ? MAY_LIST_VERSIONS : MAY_LIST,
                         &listing->query, on_page, listing);
    if (!listing->list)
        s3_fail_with(request, (ObjectResult){OBJECT_DENIED});
}

void s3_list_objects(S3Request *request) {
    begin(request, FORM_V1, s3_parameter_text(request, LIT("marker")), true);
}

void s3_list_objects_v2(S3Request *request) {
    Slice after = s3_parameter_text(request, LIT("start-after"));

    if (!slice_equal(s3_parameter_text(request, LIT("list-type")), LIT("2")))
        s3_fail(request, S3_InvalidArgument, "The only list-type is 2.");
    else if (s3_read_token(request, &after))
        begin(
            request, FORM_V2, after,
            slice_equal_ignoring_case(s3_parameter_text(request, LIT("fetch-owner")), LIT("true")));
}

void s3_list_object_versions(S3Request *request) {
    begin(request, FORM_VERSIONS, s3_parameter_text(request, LIT("key-marker")), true);
}
