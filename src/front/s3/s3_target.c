#include "front/s3/s3_target.h"

#include "base/ascii.h"
#include "base/bytes.h"
#include "base/utf8.h"
#include "front/s3/s3_route.h"
#include "proto/url.h"

static const S3Fault ACCEPTED = {0};

static Slice to_lower(Slice text, Arena *arena) {
    char *lower = arena_alloc(arena, text.len);
    for (size_t i = 0; i < text.len; i++)
        lower[i] = ascii_lower(text.ptr[i]);
    return slice_from(lower, text.len);
}

static bool decode(Slice raw, bool is_query, Arena *arena, Slice *out) {
    for (size_t i = 0; i < raw.len; i++)
        if (raw.ptr[i] == '%' && (i + 2 >= raw.len || hex_digit_value(raw.ptr[i + 1]) < 0 ||
                                  hex_digit_value(raw.ptr[i + 2]) < 0))
            return false;
    const Slice text = url_unescape(raw, is_query, arena);
    if (!utf8_is_valid(text))
        return false;
    *out = text;
    return true;
}

/* Clients send scheme and host as well if they take the server for a proxy. */
static bool split_url(S3Request *request, Slice url) {
    const size_t mark = slice_find(url, '?');
    Slice path = slice_first(url, mark);
    if (!slice_starts_with(path, LIT("/"))) {
        const size_t scheme = slice_find_slice(path, LIT("://"));
        if (scheme == path.len)
            return false;
        path = slice_from_at(path, scheme + 3);
        path = slice_from_at(path, slice_find(path, '/'));
    }
    request->raw_path = path.len ? path : LIT("/");
    request->raw_query = slice_from_at(url, mark + 1);
    return true;
}

/* The bucket of "<bucket>.<domain>:<port>", or empty. */
static Slice bucket_of_host(Slice host, Slice domain, Arena *arena) {
    host = slice_first(host, slice_find(host, ':'));
    if (slice_ends_with(host, LIT(".")))
        host.len--;
    if (domain.len == 0 || host.len < domain.len + 2)
        return (Slice){0};
    const size_t dot = host.len - domain.len - 1;
    if (host.ptr[dot] != '.' || !slice_equal_ignoring_case(slice_from_at(host, dot + 1), domain))
        return (Slice){0};
    /* The case of a host name has no meaning. */
    return to_lower(slice_first(host, dot), arena);
}

static S3Fault parse_path(S3Request *request, Slice domain) {
    Arena *arena = request->arena;
    Slice key = slice_from_at(request->raw_path, 1);
    request->bucket = bucket_of_host(request->host, domain, arena);
    request->is_virtual_hosted = request->bucket.len > 0;
    if (!request->is_virtual_hosted) {
        if (key.len == 0)
            return ACCEPTED;
        const size_t slash = slice_find(key, '/');
        if (!decode(slice_first(key, slash), false, arena, &request->bucket))
            return (S3Fault){.error = S3_InvalidURI};
        key = slice_from_at(key, slash + 1);
    }
    if (!decode(key, false, arena, &request->key) ||
        slice_find(request->key, '\0') < request->key.len)
        return (S3Fault){S3_InvalidURI, "The key is not percent-encoded UTF-8 text."};
    if (!s3_bucket_name(request->bucket, arena, &request->access.bucket))
        return (S3Fault){.error = S3_InvalidBucketName};
    if (request->key.len > S3_KEY_BYTES_MAX)
        return (S3Fault){.error = S3_KeyTooLongError};
    return ACCEPTED;
}

static S3Fault parse_query(S3Request *request) {
    if (request->raw_query.len == 0)
        return ACCEPTED;
    size_t room = 1;
    for (size_t i = 0; i < request->raw_query.len; i++)
        room += request->raw_query.ptr[i] == '&';
    if (room > S3_PARAMETERS_MAX)
        return (S3Fault){S3_InvalidURI, "The URL has more than 256 parameters."};
    ObjectPair *pairs = arena_alloc(request->arena, room * sizeof *pairs);
    request->parameters.at = pairs;
    for (Slice rest = request->raw_query, piece; slice_cut(&rest, '&', &piece);) {
        if (piece.len == 0)
            continue;
        const size_t equals = slice_find(piece, '=');
        ObjectPair pair;
        if (!decode(slice_first(piece, equals), true, request->arena, &pair.name) ||
            !decode(slice_from_at(piece, equals + 1), true, request->arena, &pair.value))
            return (S3Fault){S3_InvalidURI, "The query is not percent-encoded UTF-8 text."};
        /* A signature covers the values in sorted order, so it does not say which comes first. */
        const Slice *earlier = s3_parameter(request, pair.name);
        if (earlier && !slice_equal(*earlier, pair.value) && s3_is_known_parameter(pair.name))
            return (S3Fault){S3_InvalidArgument, "A parameter has two different values."};
        pairs[request->parameters.len++] = pair;
    }
    return ACCEPTED;
}

/* The JavaScript SDK signs URLs for uploads with the checksum of the body that it has then, which
 * is empty. S3 stores what is sent to such a URL. */
static bool is_checksum_of_nothing(ObjectPair header) {
    return slice_starts_with(header.name, LIT("x-amz-checksum-")) &&
           s3_list_has("AAAAAA== AAAAAAAAAAA= 2jmj7l5rSw0yVb/vlWAYkK/YBwk= "
                       "47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=",
                       header.value);
}

static bool stands_for_header(ObjectPair parameter) {
    return !s3_list_has("x-amz-algorithm x-amz-credential x-amz-date x-amz-expires "
                        "x-amz-signedheaders x-amz-signature x-amz-security-token "
                        "x-amz-content-sha256 x-amz-sdk-checksum-algorithm",
                        parameter.name) &&
           !is_checksum_of_nothing(parameter);
}

/* SDKs move "x-amz-" headers into the URLs that they presign. */
static S3Fault add_parameters_to_headers(S3Request *request) {
    ObjectPair *headers = NULL;
    for (size_t i = 0; i < request->parameters.len; i++) {
        ObjectPair pair = request->parameters.at[i];
        if (!slice_equal_ignoring_case(slice_first(pair.name, 6), LIT("x-amz-")))
            continue;
        pair = (ObjectPair){to_lower(pair.name, request->arena), slice_trim(pair.value)};
        if (!stands_for_header(pair))
            continue;
        const Slice *sent = s3_header(request, pair.name);
        if (sent && !slice_equal(*sent, pair.value))
            return (S3Fault){S3_InvalidRequest,
                             "A header has another value in the parameters of the URL."};
        if (sent)
            continue;
        if (headers == NULL) {
            const size_t room = request->headers.len + request->parameters.len;
            headers = arena_alloc(request->arena, room * sizeof *headers);
            for (size_t j = 0; j < request->headers.len; j++)
                headers[j] = request->headers.at[j];
            request->headers.at = headers;
        }
        headers[request->headers.len++] = pair;
    }
    return ACCEPTED;
}

S3Fault s3_target_parse(S3Request *request, const S3Head *head, Slice domain) {
    request->method = head->method;
    request->headers = request->sent_headers = head->headers;
    request->has_length = head->has_length;
    request->length = head->length;
    const Slice *host = s3_header(request, LIT("host"));
    if (host ? slice_find(*host, ',') < host->len : !head->is_http_1_0)
        return (S3Fault){S3_BadRequest, "The request needs exactly one Host header."};
    request->host = host ? *host : LIT("");
    if (!split_url(request, head->url))
        return (S3Fault){.error = S3_InvalidURI};
    if (!head->has_method)
        return (S3Fault){.error = S3_MethodNotAllowed};
    S3Fault refusal = parse_path(request, domain);
    if (refusal.error == S3_OK)
        refusal = parse_query(request);
    return refusal.error == S3_OK ? add_parameters_to_headers(request) : refusal;
}
