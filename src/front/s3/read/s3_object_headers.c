/* The response headers that describe an object. NATS clients may have stored any text under any
 * name, so only known headers and valid names of metadata pass, up to a limit. */
#include "base/ascii.h"
#include "front/s3/read/s3_read.h"
#include "front/s3/write/s3_encryption.h"

enum {
    /* These bound the stored names and values in one response. S3 stores 8 KiB of headers at most,
     * and HTTP clients refuse much more. */
    STORED_HEADER_BYTES_MAX = 8 * 1024,
    METADATA_BYTES_MAX = 8 * 1024,
};

typedef struct KnownHeader {
    Slice name, parameter;
    bool is_list; /* it may have several values */
    bool is_for_caches;
    Slice fallback;
} KnownHeader;

static const KnownHeader KNOWN[] = {
    {LIT("Content-Type"), LIT("response-content-type"), .fallback = LIT("binary/octet-stream")},
    {LIT("Content-Encoding"), LIT("response-content-encoding"), .is_list = true},
    {LIT("Content-Language"), LIT("response-content-language"), .is_list = true},
    {LIT("Content-Disposition"), LIT("response-content-disposition"), .is_list = false},
    {LIT("Cache-Control"), LIT("response-cache-control"), .is_list = true, .is_for_caches = true},
    {LIT("Expires"), LIT("response-expires"), .is_for_caches = true},
};
enum { KNOWN_COUNT = sizeof KNOWN / sizeof KNOWN[0] };

/* Else anybody could make a link that serves a public object as a web page. */
bool s3_check_overrides(S3Request *request) {
    if (s3_header(request, LIT("authorization")) || s3_parameter(request, LIT("X-Amz-Signature")) ||
        s3_parameter(request, LIT("Signature")))
        return true;
    for (size_t i = 0; i < KNOWN_COUNT; i++) {
        if (s3_parameter(request, KNOWN[i].parameter)) {
            s3_fail(request, S3_InvalidRequest,
                    "Only a signed request may have the parameter %.*s.",
                    SLICE_ARG(KNOWN[i].parameter));
            return false;
        }
    }
    return true;
}

void s3_add_number_header(S3Request *request, Slice name, uint64_t number) {
    char digits[20];
    s3_add_header(request, name, slice_from(digits, u64_to_decimal(number, digits)));
}

static void add_known(S3Request *request, const KnownHeader *known, ObjectPairs stored) {
    const Slice *override = s3_parameter(request, known->parameter);
    if (override && override->len) {
        s3_add_header(request, known->name, *override);
        return;
    }
    size_t bytes = 0;
    for (size_t i = 0; i < stored.len && (known->is_list || bytes == 0); i++) {
        const ObjectPair *pair = &stored.at[i];
        const size_t more = pair->name.len + pair->value.len;
        if (!slice_equal_ignoring_case(pair->name, known->name) ||
            bytes + more > STORED_HEADER_BYTES_MAX)
            continue;
        s3_add_header(request, known->name, pair->value);
        bytes += more;
    }
    if (bytes == 0 && known->fallback.len)
        s3_add_header(request, known->name, known->fallback);
}

void s3_add_cache_headers(S3Request *request, const ObjectInfo *info) {
    char *etag = arena_alloc(request->arena, info->etag.len + 2);
    etag[0] = etag[info->etag.len + 1] = '"';
    if (info->etag.len)
        memcpy(etag + 1, info->etag.ptr, info->etag.len);
    s3_add_header(request, LIT("ETag"), slice_from(etag, info->etag.len + 2));
    s3_add_time_header(request, LIT("Last-Modified"), info->time_ns);
    for (size_t i = 0; i < KNOWN_COUNT; i++)
        if (KNOWN[i].is_for_caches)
            add_known(request, &KNOWN[i], info->attributes.headers);
}

/* prefix, and name in lower case. */
static Slice header_name(S3Request *request, Slice prefix, Slice name) {
    char *text = arena_alloc(request->arena, prefix.len + name.len);
    memcpy(text, prefix.ptr, prefix.len);
    for (size_t i = 0; i < name.len; i++)
        text[prefix.len + i] = ascii_lower(name.ptr[i]);
    return slice_from(text, prefix.len + name.len);
}

static bool is_token(Slice name) {
    const Slice others = LIT("!#$%&'*+-.^_`|~");
    for (size_t i = 0; i < name.len; i++) {
        const char c = ascii_lower(name.ptr[i]);
        if (!(c >= 'a' && c <= 'z') && !(c >= '0' && c <= '9') &&
            slice_find(others, c) == others.len)
            return false;
    }
    return name.len > 0;
}

static void add_metadata(S3Request *request, ObjectPairs metadata) {
    size_t bytes = 0, missing = 0;
    for (size_t i = 0; i < metadata.len; i++) {
        const ObjectPair *pair = &metadata.at[i];
        const size_t more = pair->name.len + pair->value.len;
        if (bytes + more > METADATA_BYTES_MAX || !is_token(pair->name)) {
            missing++;
            continue;
        }
        s3_add_header(request, header_name(request, LIT("x-amz-meta-"), pair->name), pair->value);
        bytes += more;
    }
    if (missing)
        s3_add_number_header(request, LIT("x-amz-missing-meta"), missing);
}

void s3_add_object_headers(S3Request *request, const ObjectInfo *info) {
    s3_add_cache_headers(request, info);
    for (size_t i = 0; i < KNOWN_COUNT; i++)
        if (!KNOWN[i].is_for_caches)
            add_known(request, &KNOWN[i], info->attributes.headers);
    s3_add_encryption_header(request, info);
    add_metadata(request, info->attributes.metadata);
}

void s3_add_checksum_headers(S3Request *request, const ObjectChecksum *checksum, Slice value) {
    if (checksum->kind == DIGEST_NONE || value.len == 0)
        return;
    s3_add_header(request,
                  header_name(request, LIT("x-amz-checksum-"), digest_name(checksum->kind)), value);
    s3_add_header(request, LIT("x-amz-checksum-type"), s3_checksum_type(checksum));
}
