/* Rebuilds the text that a client has signed, and verifies the signature. */
#include "base/ascii.h"
#include "base/sort.h"
#include "front/s3/auth/signature.h"
#include "proto/url.h"

#define UNSIGNED_PAYLOAD "UNSIGNED-PAYLOAD"

static Slice method_name(S3Method method) {
    static const char *const names[] = {[S3_GET] = "GET",       [S3_HEAD] = "HEAD",
                                        [S3_PUT] = "PUT",       [S3_POST] = "POST",
                                        [S3_DELETE] = "DELETE", [S3_OPTIONS] = "OPTIONS"};
    return slice_of_text(names[method]);
}

static void write_line(Buf *out, Slice text) {
    buf_append(out, text);
    buf_append_char(out, '\n');
}

static int compare_pairs(const void *a, const void *b) {
    const ObjectPair *x = a, *y = b;
    const int order = slice_compare(x->name, y->name);
    return order ? order : slice_compare(x->value, y->value);
}

static bool is_amz(Slice name) {
    return slice_equal_ignoring_case(slice_first(name, sizeof "x-amz-" - 1), LIT("x-amz-"));
}

static S3Fault verdict(bool matches) {
    return matches ? S3_NO_FAULT : s3_fault(S3_SignatureDoesNotMatch, NULL);
}

/* ---- version 4 ---- */

/* S3 decodes the path and the query, and encodes them again. Some clients, such as curl, sign them
 * as they send them. Both spellings mean the same request. */
typedef enum Spelling { SPELLED_CANONICALLY, SPELLED_AS_SENT } Spelling;

static Slice spell(Slice raw, Spelling spelling, bool is_path, Arena *arena) {
    if (spelling == SPELLED_AS_SENT)
        return raw;
    Buf encoded = {0};
    signing_write_encoded(&encoded, url_unescape(raw, !is_path, arena), is_path);
    const Slice copy = arena_copy(arena, buf_slice(&encoded));
    buf_done(&encoded);
    return copy;
}

static void write_query(Buf *out, const S3Request *request, const Signature *signature,
                        Spelling spelling) {
    Slice rest = request->raw_query, value, name;
    size_t count = 0, most = 1;
    for (size_t i = 1; i < rest.len; i++)
        most += rest.ptr[i] == '&' && rest.ptr[i - 1] != '&';
    ObjectPair *pairs = arena_alloc(request->arena, most * sizeof *pairs);
    while (slice_cut(&rest, '&', &value)) {
        if (value.len == 0)
            continue;
        (void)slice_cut(&value, '=', &name);
        name = spell(name, spelling, false, request->arena);
        if (signature->place != SIGNED_IN_URL || !slice_equal(name, LIT("X-Amz-Signature")))
            pairs[count++] = (ObjectPair){name, spell(value, spelling, false, request->arena)};
    }
    sort_array(pairs, count, compare_pairs);
    for (size_t i = 0; i < count; i++) {
        if (i > 0)
            buf_append_char(out, '&');
        buf_append(out, pairs[i].name);
        buf_append_char(out, '=');
        buf_append(out, pairs[i].value);
    }
    buf_append_char(out, '\n');
}

/* value is trimmed. */
static void write_with_single_spaces(Buf *out, Slice value) {
    for (size_t i = 0; i < value.len; i++) {
        if (!ascii_is_blank(value.ptr[i]))
            buf_append_char(out, value.ptr[i]);
        else if (i > 0 && !ascii_is_blank(value.ptr[i - 1]))
            buf_append_char(out, ' ');
    }
}

/* The hash of the payload is signed in a line of its own. */
static bool must_be_signed(Slice name) {
    return slice_equal(name, LIT("host")) ||
           (is_amz(name) && !slice_equal(name, LIT("x-amz-content-sha256")));
}

/* Signed headers that the request lacks. A proxy removes Expect and Transfer-Encoding, which are
 * about one connection, and may remove a header that is empty. */
typedef struct AbsentHeaders {
    Slice expect; /* the value to assume */
    bool has_expect;
    Slice other; /* the name of one that is assumed to be empty */
} AbsentHeaders;

static Slice assume_value(AbsentHeaders *absent, Slice name) {
    if (slice_equal(name, LIT("transfer-encoding")))
        return LIT("chunked");
    if (slice_equal(name, LIT("expect"))) {
        absent->has_expect = true;
        return absent->expect;
    }
    absent->other = name;
    return LIT("");
}

static S3Fault write_headers(Buf *out, const S3Request *request, const Signature *signature,
                             AbsentHeaders *absent) {
    const ObjectPairs headers = request->sent_headers;
    bool *is_signed = arena_zalloc(request->arena, (headers.len + 1) * sizeof *is_signed);
    Slice names = signature->signed_headers, name;
    for (size_t count = 1; slice_cut(&names, ';', &name); count++) {
        size_t at = 0;
        while (at < headers.len && !slice_equal(headers.at[at].name, name))
            at++;
        if (count > SIGNED_HEADERS_MAX || is_signed[at])
            return s3_fault(S3_SignatureDoesNotMatch,
                            "SignedHeaders repeats or has too many names.");
        buf_append(out, name);
        buf_append_char(out, ':');
        if (at < headers.len) {
            is_signed[at] = true;
            write_with_single_spaces(out, headers.at[at].value);
        } else {
            buf_append(out, assume_value(absent, name));
        }
        buf_append_char(out, '\n');
    }
    for (size_t i = 0; i < headers.len; i++)
        if (!is_signed[i] && must_be_signed(headers.at[i].name))
            return (S3Fault){S3_AccessDenied, "A header of the request is not signed",
                             headers.at[i].name};
    buf_append_char(out, '\n');
    write_line(out, signature->signed_headers);
    return S3_NO_FAULT;
}

static void write_v4_texts(SignedTexts *out, const S3Request *request, const Signature *signature,
                           Spelling spelling, Slice headers, Slice payload_hash) {
    Buf *canonical = &out->canonical_request, *text = &out->string_to_sign;
    buf_clear(canonical);
    write_line(canonical, method_name(request->method));
    write_line(canonical, spell(request->raw_path, spelling, true, request->arena));
    write_query(canonical, request, signature, spelling);
    buf_append(canonical, headers);
    buf_append(canonical, payload_hash);
    buf_clear(text);
    write_line(text, LIT("AWS4-HMAC-SHA256"));
    write_line(text, signature->time);
    write_line(text, signature->scope);
    signing_write_sha256(text, buf_slice(canonical));
}

/* The texts are left in the canonical spelling, which clients compare with theirs. */
static bool matches_v4(const S3Request *request, const Signature *signature, const SigningKey4 *key,
                       Slice headers, Slice payload_hash, SignedTexts *out_texts) {
    write_v4_texts(out_texts, request, signature, SPELLED_CANONICALLY, headers, payload_hash);
    if (signing_matches_v4(key, buf_slice(&out_texts->string_to_sign), signature->value))
        return true;
    SignedTexts sent = {0};
    write_v4_texts(&sent, request, signature, SPELLED_AS_SENT, headers, payload_hash);
    const bool matches = signing_matches_v4(key, buf_slice(&sent.string_to_sign), signature->value);
    buf_done(&sent.canonical_request);
    buf_done(&sent.string_to_sign);
    return matches;
}

static S3Fault check_request_v4(const S3Request *request, const Signature *signature,
                                const SigningKey4 *key, AbsentHeaders *absent,
                                SignedTexts *out_texts) {
    static const Slice OF_NOTHING = LIT(SHA256_OF_NOTHING);
    const Slice *hash = signature_payload_hash(request);
    if (!hash && signature->place == SIGNED_IN_HEADER) /* then it has no body */
        hash = &OF_NOTHING;
    Buf headers = {0};
    S3Fault fault = write_headers(&headers, request, signature, absent);
    /* Some presigners sign the hash that the request declares, and others never sign one. */
    if (!fault.error)
        fault = verdict(
            (hash && matches_v4(request, signature, key, buf_slice(&headers), *hash, out_texts)) ||
            (signature->place == SIGNED_IN_URL &&
             matches_v4(request, signature, key, buf_slice(&headers), LIT(UNSIGNED_PAYLOAD),
                        out_texts)));
    buf_done(&headers);
    return fault;
}

S3Fault signature_check_v4(const S3Request *request, const Signature *signature,
                           const SigningKey4 *key, SignedTexts *out_texts) {
    if (signature->place == SIGNED_IN_FORM) {
        buf_append(&out_texts->string_to_sign, signature->policy);
        return verdict(signing_matches_v4(key, signature->policy, signature->value));
    }
    AbsentHeaders absent = {.expect = LIT("100-Continue")}; /* clients spell it in two ways */
    S3Fault fault = check_request_v4(request, signature, key, &absent, out_texts);
    if (fault.error && absent.has_expect) {
        absent.expect = LIT("100-continue");
        fault = check_request_v4(request, signature, key, &absent, out_texts);
    }
    if (fault.error && !fault.message && absent.other.len)
        return (S3Fault){fault.error, "A signed header is missing from the request", absent.other};
    return fault;
}

/* ---- version 2 ---- */

/* The only parameters that version 2 signs. */
static bool is_subresource(Slice name) {
    static const char *const names[] = {
        "accelerate",       "acl",        "analytics",  "cors",
        "defaultObjectAcl", "delete",     "inventory",  "lifecycle",
        "location",         "logging",    "metrics",    "notification",
        "object-lock",      "partNumber", "policy",     "replication",
        "requestPayment",   "restore",    "select",     "select-type",
        "storageClass",     "tagging",    "torrent",    "uploadId",
        "uploads",          "versionId",  "versioning", "versions",
        "website"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (slice_equal(name, slice_of_text(names[i])))
            return true;
    return slice_starts_with(name, LIT("response-"));
}

static Slice lower_case(Slice text, Arena *arena) {
    char *lower = arena_alloc(arena, text.len);
    for (size_t i = 0; i < text.len; i++)
        lower[i] = ascii_lower(text.ptr[i]);
    return slice_from(lower, text.len);
}

/* Presigners move these headers into the URL, and a client may send them again. False: one has a
 * line break, with which it could hide the next one. */
static bool write_amz_headers(Buf *out, const S3Request *request) {
    const ObjectPairs headers = request->sent_headers, parameters = request->parameters;
    ObjectPair *pairs = arena_alloc(request->arena, (headers.len + parameters.len) * sizeof *pairs);
    size_t count = 0;
    for (size_t i = 0; i < headers.len + parameters.len; i++) {
        const ObjectPair pair = i < headers.len ? headers.at[i] : parameters.at[i - headers.len];
        if (!is_amz(pair.name))
            continue;
        if (slice_find(pair.name, '\n') < pair.name.len ||
            slice_find(pair.value, '\n') < pair.value.len)
            return false;
        pairs[count++] =
            (ObjectPair){lower_case(pair.name, request->arena), slice_trim(pair.value)};
    }
    sort_array(pairs, count, compare_pairs);
    for (size_t i = 0; i < count; i++) {
        if (i > 0 && compare_pairs(&pairs[i - 1], &pairs[i]) == 0)
            continue;
        buf_append(out, pairs[i].name);
        buf_append_char(out, ':');
        write_line(out, pairs[i].value);
    }
    return true;
}

static void write_subresources(Buf *out, const S3Request *request) {
    ObjectPair *pairs = arena_alloc(request->arena, request->parameters.len * sizeof *pairs);
    size_t count = 0;
    for (size_t i = 0; i < request->parameters.len; i++)
        if (is_subresource(request->parameters.at[i].name))
            pairs[count++] = request->parameters.at[i];
    sort_array(pairs, count, compare_pairs);
    for (size_t i = 0; i < count; i++) {
        buf_append_char(out, i == 0 ? '?' : '&');
        buf_append(out, pairs[i].name);
        if (pairs[i].value.len)
            buf_append_char(out, '=');
        buf_append(out, pairs[i].value);
    }
}

/* path_end: follows the path. */
static bool matches_v2(const S3Request *request, const Signature *signature, Slice secret,
                       Slice path_end, Buf *text) {
    buf_clear(text);
    write_line(text, method_name(request->method));
    write_line(text, signature_value(request->headers, LIT("content-md5")));
    write_line(text, signature_value(request->headers, LIT("content-type")));
    write_line(text, signature->time);
    if (!write_amz_headers(text, request))
        return false;
    if (request->is_virtual_hosted) {
        buf_append_char(text, '/');
        buf_append(text, request->bucket);
    }
    buf_append(text, request->raw_path);
    buf_append(text, path_end);
    write_subresources(text, request);
    return signing_matches_v2(secret, buf_slice(text), signature->value);
}

S3Fault signature_check_v2(const S3Request *request, const Signature *signature, Slice secret,
                           SignedTexts *out_texts) {
    Buf *text = &out_texts->string_to_sign;
    if (signature->place == SIGNED_IN_FORM) {
        buf_append(text, signature->policy);
        return verdict(signing_matches_v2(secret, signature->policy, signature->value));
    }
    /* boto3 asks for "/bucket", and signs "/bucket/". */
    const bool may_add_slash =
        request->key.len == 0 && !slice_ends_with(request->raw_path, LIT("/"));
    return verdict((may_add_slash && matches_v2(request, signature, secret, LIT("/"), text)) ||
                   matches_v2(request, signature, secret, LIT(""), text));
}
