#include "front/s3/write/s3_attributes.h"

#include "base/log.h"
#include "base/utf8.h"
#include "front/s3/s3_route.h"
#include "front/s3/s3_target.h"
#include "front/s3/write/encoded_words.h"
#include "front/s3/write/s3_encryption.h"
#include "front/s3/write/tag_rules.h"
#include "io/atomic_count.h"

#define METADATA_PREFIX LIT("x-amz-meta-")

static const Slice STORED_HEADERS[] = {
    LIT("Cache-Control"),    LIT("Content-Disposition"), LIT("Content-Encoding"),
    LIT("Content-Language"), LIT("Content-Type"),        LIT("Expires"),
};
enum { STORED_HEADER_COUNT = sizeof STORED_HEADERS / sizeof STORED_HEADERS[0] };

static const Slice *find(ObjectPairs headers, Slice name) {
    for (size_t i = 0; i < headers.len; i++)
        if (slice_equal_ignoring_case(headers.at[i].name, name))
            return &headers.at[i].value;
    return NULL;
}

static void refuse_value(S3Request *request, const char *what, Slice value) {
    Buf text = {0};
    buf_printf(&text, "%s %.*s", what, SLICE_ARG(value));
    s3_refuse(request, buf_slice(&text));
    buf_done(&text);
}

/* Descriptions are JSON, so they need UTF-8. Other bytes are Latin-1, as HTTP used to define. */
static Slice as_utf8(Arena *arena, Slice value) {
    if (utf8_is_valid(value))
        return value;
    Buf text = {0};
    for (size_t i = 0; i < value.len; i++)
        utf8_append_rune(&text, (uint8_t)value.ptr[i]);
    value = arena_copy(arena, buf_slice(&text));
    buf_done(&text);
    return value;
}

/* Forms and URLs can carry what no header can. Other clients would put it into theirs. */
static bool read_value(S3Request *request, Slice name, Slice value, Slice *out) {
    for (size_t i = 0; i < value.len; i++)
        if (((uint8_t)value.ptr[i] < ' ' && value.ptr[i] != '\t') || value.ptr[i] == 0x7f) {
            s3_fail(request, S3_InvalidArgument, "The value of %.*s has a control character.",
                    SLICE_ARG(name));
            return false;
        }
    *out = as_utf8(request->arena, value);
    return true;
}

/* aws-chunked is the framing of the request, not an encoding of the object. */
static Slice without_framing(Arena *arena, Slice encodings) {
    Buf kept = {0};
    for (Slice one; slice_cut(&encodings, ',', &one);) {
        if (slice_equal_ignoring_case(slice_trim(one), LIT("aws-chunked")))
            continue;
        if (kept.len)
            buf_append_char(&kept, ',');
        buf_append(&kept, one);
    }
    const Slice result = arena_copy(arena, slice_trim(buf_slice(&kept)));
    buf_done(&kept);
    return result;
}

static bool read_headers(S3Request *request, ObjectPairs headers, ObjectPairs *out) {
    ObjectPair *pairs = arena_alloc(request->arena, STORED_HEADER_COUNT * sizeof *pairs);
    size_t count = 0, bytes = 0;
    for (size_t i = 0; i < STORED_HEADER_COUNT; i++) {
        const Slice name = STORED_HEADERS[i], *sent = find(headers, name);
        Slice value = {0};
        if (sent && !read_value(request, name, *sent, &value))
            return false;
        if (sent && slice_equal(name, LIT("Content-Encoding")))
            value = without_framing(request->arena, value);
        if (value.len)
            pairs[count++] = (ObjectPair){name, value};
        bytes += value.len;
    }
    if (bytes > S3_STORED_HEADERS_BYTES_MAX) {
        s3_fail(request, S3_MetadataTooLarge, "The headers to store have more than %d bytes.",
                S3_STORED_HEADERS_BYTES_MAX);
        return false;
    }
    *out = (ObjectPairs){pairs, count};
    return true;
}

static bool is_header_name(Slice name) {
    for (size_t i = 0; i < name.len; i++)
        if (name.ptr[i] <= ' ' || name.ptr[i] == 0x7f || strchr("\"(),/:;<=>?@[\\]{}", name.ptr[i]))
            return false;
    return name.len > 0;
}

static bool read_metadata(S3Request *request, ObjectPairs headers, ObjectPairs *out) {
    ObjectPair *pairs = arena_alloc(request->arena, headers.len * sizeof *pairs);
    size_t count = 0, bytes = 0;
    for (const ObjectPair *sent = headers.at; sent < headers.at + headers.len; sent++) {
        if (!slice_starts_with(sent->name, METADATA_PREFIX))
            continue;
        ObjectPair pair = {.name = slice_from_at(sent->name, METADATA_PREFIX.len)};
        if (!is_header_name(pair.name) || find((ObjectPairs){pairs, count}, pair.name)) {
            s3_fail(request, S3_InvalidArgument,
                    "The name of a metadata field is repeated, or not valid in a header.");
            return false;
        }
        if (!read_value(request, sent->name, sent->value, &pair.value))
            return false;
        pair.value = encoded_words_decode(pair.value, request->arena);
        bytes += pair.name.len + pair.value.len;
        if (bytes > S3_METADATA_BYTES_MAX) {
            s3_fail(request, S3_MetadataTooLarge, "The metadata has more than %d bytes.",
                    S3_METADATA_BYTES_MAX);
            return false;
        }
        pairs[count++] = pair;
    }
    *out = (ObjectPairs){pairs, count};
    return true;
}

bool s3_check_may_tag(S3Request *request, ObjectPairs tags) {
    if (tags.len == 0 || object_is_permitted(&request->access, MAY_PUT_TAGS, request->key))
        return true;
    s3_fail(request, S3_AccessDenied, "The user may not write this object with tags.");
    return false;
}

static bool read_tags(S3Request *request, ObjectPairs headers, ObjectPairs *out) {
    const Slice *header = find(headers, LIT("x-amz-tagging"));
    if (!header)
        return true;
    if (!tags_parse_header(*header, request->arena, out)) {
        s3_fail(request, S3_InvalidArgument,
                "x-amz-tagging must be URL-encoded UTF-8, and must not repeat a key.");
        return false;
    }
    const char *fault = tags_check(*out, S3_OBJECT_TAGS_MAX);
    if (fault)
        s3_fail(request, S3_InvalidTag, "%s", fault);
    return !fault && s3_check_may_tag(request, *out);
}

static bool check_storage_class(S3Request *request, ObjectPairs headers) {
    const Slice *name = find(headers, LIT("x-amz-storage-class"));
    if (!name || name->len == 0 || s3_list_has("STANDARD REDUCED_REDUNDANCY", *name))
        return true;
    if (s3_list_has("STANDARD_IA ONEZONE_IA INTELLIGENT_TIERING GLACIER "
                    "GLACIER_IR DEEP_ARCHIVE OUTPOSTS SNOW EXPRESS_ONEZONE FSX_OPENZFS "
                    "FSX_ONTAP AWS_BACKUP_WARM AWS_BACKUP_LOW_COST_WARM",
                    *name))
        refuse_value(request, "The storage class", *name);
    else
        s3_fail(request, S3_InvalidStorageClass, NULL);
    return false;
}

/* *out_grant: the name of the canned ACL if it asks for access for others; else it stays. */
static bool read_acl(S3Request *request, ObjectPairs headers, Slice *out_grant) {
    const Slice *acl = find(headers, LIT("x-amz-acl"));
    if (!acl || acl->len == 0 || s3_list_has("private bucket-owner-full-control", *acl))
        return true;
    if (!s3_list_has("public-read public-read-write authenticated-read aws-exec-read "
                     "bucket-owner-read log-delivery-write",
                     *acl)) {
        s3_fail(request, S3_InvalidArgument, "x-amz-acl does not name a canned ACL.");
        return false;
    }
    *out_grant = *acl;
    return true;
}

bool s3_check_acl(S3Request *request, ObjectPairs headers) {
    Slice grant = {0};
    if (!read_acl(request, headers, &grant))
        return false;
    if (grant.len)
        refuse_value(request, "The ACL", grant);
    return grant.len == 0;
}

bool s3_accept_acl(S3Request *request, ObjectPairs headers) {
    static AtomicCount has_logged;
    Slice grant = {0};
    if (!read_acl(request, headers, &grant))
        return false;
    if (grant.len && atomic_count_raise(&has_logged, 1))
        LOG_WARNING(
            "S3 ACLs grant nothing (logged once)",
            "account=%.*s bucket=%.*s acl=%.*s next=\"to give access, set a bucket policy\"",
            SLICE_ARG(request->owner), SLICE_ARG(request->access.bucket), SLICE_ARG(grant));
    return true;
}

bool s3_read_attributes(S3Request *request, ObjectPairs headers, ObjectAttributes *out) {
    ObjectAttributes attributes = {0};
    if (!s3_accept_acl(request, headers) ||
        !s3_read_encryption(request, headers, &attributes.is_encrypted) ||
        !check_storage_class(request, headers) ||
        !read_headers(request, headers, &attributes.headers) ||
        !read_metadata(request, headers, &attributes.metadata) ||
        !read_tags(request, headers, &attributes.tags))
        return false;
    *out = attributes;
    return true;
}

Slice s3_unquote_etag(Slice etag) {
    const bool is_quoted = etag.len >= 2 && etag.ptr[0] == '"' && etag.ptr[etag.len - 1] == '"';
    return is_quoted ? slice_from(etag.ptr + 1, etag.len - 2) : etag;
}

bool s3_read_condition(S3Request *request, ObjectCondition *out) {
    const Slice *match = s3_header(request, LIT("if-match"));
    const Slice *none_match = s3_header(request, LIT("if-none-match"));
    if (none_match && !slice_equal(s3_unquote_etag(*none_match), LIT("*"))) {
        s3_refuse(request, LIT("If-None-Match with an ETag on a write"));
        return false;
    }
    if (match && slice_find(*match, ',') < match->len) {
        s3_refuse(request, LIT("If-Match with several ETags on a write"));
        return false;
    }
    if (match && s3_unquote_etag(*match).len == 0) { /* that would be no condition at all */
        s3_fail(request, S3_InvalidArgument, "If-Match is empty.");
        return false;
    }
    *out = (ObjectCondition){.must_be_absent = none_match != NULL,
                             .etag = match ? s3_unquote_etag(*match) : (Slice){0}};
    return true;
}

bool s3_check_key(S3Request *request) {
    if (request->key.len > S3_KEY_BYTES_MAX)
        s3_fail(request, S3_KeyTooLongError, NULL);
    else if (request->key.len == 0 || !utf8_is_valid(request->key))
        s3_fail(request, S3_InvalidArgument, "A key must be UTF-8, and not empty.");
    else
        return true;
    return false;
}

bool s3_read_checksum_algorithm(S3Request *request, DigestKind *out) {
    const Slice *name = s3_header(request, LIT("x-amz-checksum-algorithm"));
    const DigestKind kind = name ? digest_by_name(*name) : DIGEST_NONE;
    if (!name || (kind != DIGEST_NONE && kind != DIGEST_MD5)) {
        *out = kind;
        return true;
    }
    if (s3_list_has("MD5 SHA512 XXHASH64 XXHASH3 XXHASH128", *name))
        refuse_value(request, "The checksum algorithm", *name);
    else
        s3_fail(request, S3_InvalidRequest,
                "The checksum algorithm must be CRC32, CRC32C, CRC64NVME, SHA1 or SHA256.");
    return false;
}
