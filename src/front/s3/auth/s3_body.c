#include "front/s3/auth/s3_body.h"

#include "base/bytes.h"
#include "front/s3/auth/auth_private.h"
#include "front/s3/auth/signature.h"
#include "proto/base64.h"

#define CHECKSUM_PREFIX "x-amz-checksum-"

/* The digests that some bytes must have. An empty one is not checked. */
typedef struct Expected {
    Slice sha256, md5, checksum;
    DigestKind checksum_kind;
} Expected;

typedef struct S3Body S3Body;
struct S3Body { /* in the request's arena */
    Expected of_payload;
    bool has_trailer;    /* which brings the checksum */
    AwsChunked *decoder; /* NULL: there is no framing */
    uint64_t received;   /* of the payload */
    /* A form stores only its file, so the digests of the whole form are computed here. */
    Hasher *form_hasher;
    Expected of_file;
};

/* ---- what is declared ---- */

/* Empty: it is no digest of that kind. */
static Slice parse_base64_digest(Slice text, DigestKind kind, Arena *arena) {
    Buf bytes = {0};
    const bool is_valid = base64_read(&bytes, text) == OK && bytes.len == digest_len(kind);
    const Slice digest = is_valid ? arena_copy(arena, buf_slice(&bytes)) : (Slice){0};
    buf_done(&bytes);
    return digest;
}

static Slice parse_hex_sha256(Slice text, Arena *arena) {
    if (text.len != SIGNING_HEX_LEN)
        return (Slice){0};
    uint8_t *bytes = arena_alloc(arena, SIGNING_HASH_LEN);
    for (size_t i = 0; i < SIGNING_HASH_LEN; i++) {
        const int high = hex_digit_value(text.ptr[2 * i]),
                  low = hex_digit_value(text.ptr[2 * i + 1]);
        if (high < 0 || low < 0)
            return (Slice){0};
        bytes[i] = (uint8_t)(high << 4 | low);
    }
    return slice_from(bytes, SIGNING_HASH_LEN);
}

/* named_in: for the error. */
static S3Fault parse_algorithm(Slice name, Slice named_in, DigestKind *out_kind) {
    static const struct {
        const char *name, *feature;
    } lacking[] = {{"MD5", "The checksum algorithm MD5"},
                   {"SHA512", "The checksum algorithm SHA512"},
                   {"XXHASH3", "The checksum algorithm XXHASH3"},
                   {"XXHASH64", "The checksum algorithm XXHASH64"},
                   {"XXHASH128", "The checksum algorithm XXHASH128"}};
    for (size_t i = 0; i < sizeof lacking / sizeof lacking[0]; i++)
        if (slice_equal_ignoring_case(name, slice_of_text(lacking[i].name)))
            return s3_fault(S3_NotImplemented, lacking[i].feature);
    *out_kind = digest_by_name(name);
    if (*out_kind == DIGEST_NONE)
        return (S3Fault){S3_InvalidRequest, "The checksum algorithm is unknown", named_in};
    return S3_NO_FAULT;
}

/* What follows the prefix in the name of a checksum header; empty for other headers. */
static Slice algorithm_in(Slice header) {
    const Slice prefix = LIT(CHECKSUM_PREFIX), rest = slice_from_at(header, prefix.len);
    if (!slice_equal_ignoring_case(slice_first(header, prefix.len), prefix) ||
        slice_equal(rest, LIT("algorithm")) || slice_equal(rest, LIT("type")) ||
        slice_equal(rest, LIT("mode")))
        return (Slice){0};
    return rest;
}

static S3Fault expect_kind(Expected *expected, Slice header) {
    if (expected->checksum_kind != DIGEST_NONE)
        return s3_fault(S3_InvalidRequest,
                        "A request may have only one " CHECKSUM_PREFIX " value.");
    return parse_algorithm(algorithm_in(header), header, &expected->checksum_kind);
}

static S3Fault expect_value(Expected *expected, ObjectPair header, Arena *arena) {
    expected->checksum = parse_base64_digest(header.value, expected->checksum_kind, arena);
    if (expected->checksum.len == 0)
        return (S3Fault){S3_InvalidRequest, "The value of a checksum is invalid", header.name};
    return S3_NO_FAULT;
}

static S3Fault expect_checksum(Expected *expected, ObjectPairs headers, Arena *arena) {
    S3Fault fault = S3_NO_FAULT;
    for (size_t i = 0; i < headers.len && !fault.error; i++) {
        if (algorithm_in(headers.at[i].name).len == 0)
            continue;
        fault = expect_kind(expected, headers.at[i].name);
        if (!fault.error)
            fault = expect_value(expected, headers.at[i], arena);
    }
    return fault;
}

static S3Fault expect_md5(Expected *expected, ObjectPairs headers, Arena *arena) {
    const Slice *md5 = s3_find_pair(headers, LIT("content-md5"));
    if (md5)
        expected->md5 = parse_base64_digest(*md5, DIGEST_MD5, arena);
    return md5 && expected->md5.len == 0 ? s3_fault(S3_InvalidDigest, NULL) : S3_NO_FAULT;
}

static bool is_operation(const S3Request *request, const char *name) {
    return strcmp(request->operation->name, name) == 0;
}

/* header: announces the checksum's algorithm. Only when an object is put must the two agree. */
static S3Fault check_announced(const Expected *expected, ObjectPairs headers, Slice header,
                               bool must_agree) {
    const Slice *name = s3_find_pair(headers, header);
    DigestKind kind = DIGEST_NONE;
    const S3Fault fault = name ? parse_algorithm(*name, header, &kind) : S3_NO_FAULT;
    if (!name || fault.error)
        return fault;
    if (expected->checksum_kind == DIGEST_NONE)
        return (S3Fault){S3_InvalidRequest, "A checksum is announced, but not given", header};
    if (must_agree && kind != expected->checksum_kind)
        return (S3Fault){S3_BadDigest, "The checksum is not of the announced algorithm", header};
    return S3_NO_FAULT;
}

static S3Fault begin_checksum(S3Request *request, bool may_have_trailer) {
    S3Body *body = request->body;
    const Slice *trailer = s3_header(request, LIT("x-amz-trailer"));
    S3Fault fault = S3_NO_FAULT;
    if (trailer && !may_have_trailer)
        return s3_fault(S3_InvalidRequest,
                        "x-amz-trailer needs an x-amz-content-sha256 that ends in -TRAILER.");
    if (trailer) {
        body->has_trailer = true;
        fault = expect_kind(&body->of_payload, *trailer);
    }
    /* Their checksum headers describe the object, not the body. */
    if (fault.error || is_operation(request, "CreateMultipartUpload") ||
        is_operation(request, "CompleteMultipartUpload"))
        return fault;
    fault = expect_checksum(&body->of_payload, request->headers, request->arena);
    if (fault.error)
        return fault;
    return check_announced(&body->of_payload, request->headers, LIT("x-amz-sdk-checksum-algorithm"),
                           is_operation(request, "PutObject"));
}

static S3Fault begin_chunks(S3Request *request, bool is_signed) {
    const Slice *length = s3_header(request, LIT("x-amz-decoded-content-length"));
    const ChunkSigning *signing = NULL;
    if (is_signed && !s3_login_chunk_signing(request, &signing))
        return s3_fault(S3_InvalidRequest, "Signed chunks need a signature of version 4.");
    request->has_length = length != NULL;
    request->length = 0;
    if (length && slice_parse_u64(*length, &request->length) != OK)
        return s3_fault(S3_InvalidArgument, "x-amz-decoded-content-length is not a number.");
    request->body->decoder = aws_chunked_new(signing);
    return S3_NO_FAULT;
}

/* mode: the value of x-amz-content-sha256. */
static S3Fault begin_framing(S3Request *request, Slice mode) {
    if (slice_equal(mode, LIT("UNSIGNED-PAYLOAD")))
        return S3_NO_FAULT;
    if (slice_equal(mode, LIT("STREAMING-UNSIGNED-PAYLOAD-TRAILER")))
        return begin_chunks(request, false);
    if (slice_equal(mode, LIT("STREAMING-AWS4-HMAC-SHA256-PAYLOAD")) ||
        slice_equal(mode, LIT("STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER")))
        return begin_chunks(request, true);
    if (slice_starts_with(mode, LIT("STREAMING-AWS4-ECDSA-")))
        return (S3Fault){.error = S3_NotImplemented, .about = mode};
    request->body->of_payload.sha256 = parse_hex_sha256(mode, request->arena);
    if (request->body->of_payload.sha256.len == 0)
        return s3_fault(S3_InvalidArgument,
                        "x-amz-content-sha256 must be a SHA-256 in hexadecimal, "
                        "UNSIGNED-PAYLOAD, or a STREAMING- value.");
    return S3_NO_FAULT;
}

static DigestSet digests_for(const Expected *expected) {
    return (DigestSet)((expected->sha256.len ? DIGEST_BIT(DIGEST_SHA256) : 0) |
                       (expected->md5.len ? DIGEST_BIT(DIGEST_MD5) : 0) |
                       (expected->checksum_kind ? DIGEST_BIT(expected->checksum_kind) : 0));
}

bool s3_body_begin(S3Request *request) {
    const Slice *mode = signature_payload_hash(request);
    S3Body *body = request->body = arena_zalloc(request->arena, sizeof *body);
    if ((mode && !s3_passes(request, begin_framing(request, *mode))) ||
        !s3_passes(request, expect_md5(&body->of_payload, request->headers, request->arena)) ||
        !s3_passes(request,
                   begin_checksum(request, mode && slice_ends_with(*mode, LIT("-TRAILER")))))
        return false;
    if (is_operation(request, "PostObject"))
        body->form_hasher = hasher_new(digests_for(&body->of_payload));
    return true;
}

bool s3_body_expect_file(S3Request *request, ObjectPairs fields) {
    Expected *expected = &request->body->of_file;
    return s3_passes(request, expect_md5(expected, fields, request->arena)) &&
           s3_passes(request, expect_checksum(expected, fields, request->arena)) &&
           s3_passes(request,
                     check_announced(expected, fields, LIT("x-amz-checksum-algorithm"), true));
}

/* ---- what comes ---- */

static S3Fault compare(const Expected *expected, const Digests *actual) {
    const DigestKind kind = expected->checksum_kind;
    ASSERT((actual->kinds & digests_for(expected)) == digests_for(expected));
    if (expected->sha256.len && !slice_equal(expected->sha256, digests_get(actual, DIGEST_SHA256)))
        return s3_fault(S3_XAmzContentSHA256Mismatch, NULL);
    if (expected->md5.len && !slice_equal(expected->md5, digests_get(actual, DIGEST_MD5)))
        return s3_fault(S3_BadDigest, "The body does not match its Content-MD5.");
    if (kind != DIGEST_NONE && !slice_equal(expected->checksum, digests_get(actual, kind)))
        return (S3Fault){S3_BadDigest, "The body does not match its checksum", digest_name(kind)};
    return S3_NO_FAULT;
}

static S3Fault wrong_length(void) {
    return s3_fault(S3_IncompleteBody,
                    "The chunks do not have the length of x-amz-decoded-content-length.");
}

bool s3_body_decode(S3Request *request, Slice *from, Slice *out_payload) {
    S3Body *body = request->body;
    if (body->decoder) {
        if (!s3_passes(request, aws_chunked_decode(body->decoder, from, out_payload)))
            return false;
        body->received += out_payload->len;
        if (request->has_length && body->received > request->length)
            return s3_passes(request, wrong_length());
    } else {
        *out_payload = *from;
        *from = slice_from_at(*from, from->len);
    }
    if (body->form_hasher && out_payload->len)
        hasher_update(body->form_hasher, *out_payload);
    return true;
}

static S3Fault end_chunks(S3Request *request) {
    S3Body *body = request->body;
    ObjectPair trailer;
    const S3Fault fault = aws_chunked_end(body->decoder, &trailer.name, &trailer.value);
    if (fault.error)
        return fault;
    if (request->has_length && body->received != request->length)
        return wrong_length();
    if (!body->has_trailer && trailer.name.len == 0)
        return S3_NO_FAULT;
    if (!body->has_trailer ||
        digest_by_name(algorithm_in(trailer.name)) != body->of_payload.checksum_kind)
        return s3_fault(S3_MalformedTrailerError, NULL);
    return expect_value(&body->of_payload, trailer, request->arena);
}

bool s3_body_end(S3Request *request) {
    const S3Body *body = request->body;
    if (body->decoder && !s3_passes(request, end_chunks(request)))
        return false;
    if (!body->form_hasher)
        return true;
    Digests actual;
    hasher_result(body->form_hasher, &actual);
    return s3_passes(request, compare(&body->of_payload, &actual));
}

void s3_body_free(S3Body *body) {
    if (!body)
        return;
    aws_chunked_free(body->decoder);
    hasher_free(body->form_hasher);
}

static const Expected *expected_by_operation(const S3Request *request) {
    return request->body->form_hasher ? &request->body->of_file : &request->body->of_payload;
}

DigestSet s3_body_digests(const S3Request *request) {
    return digests_for(expected_by_operation(request));
}

DigestKind s3_body_checksum(const S3Request *request) {
    return expected_by_operation(request)->checksum_kind;
}

bool s3_body_verify(S3Request *request, const Digests *actual) {
    return s3_passes(request, compare(expected_by_operation(request), actual));
}
