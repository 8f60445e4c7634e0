#include "front/s3/auth/signature.h"

#include <time.h>

#include "base/mem.h"
#include "proto/timefmt.h"

#define V4_ALGORITHM  "AWS4-HMAC-SHA256"
#define V4A_ALGORITHM "AWS4-ECDSA-P256-SHA256"
#define TOKEN         "x-amz-security-token"

enum { DATE_LEN = sizeof "20130524" - 1, TIME_LEN = sizeof "20130524T000000Z" - 1 };

Slice signature_value(ObjectPairs pairs, Slice name) {
    const Slice *value = s3_find_pair(pairs, name);
    return value ? *value : LIT("");
}

const Slice *signature_payload_hash(const S3Request *request) {
    const Slice *in_url = s3_parameter(request, LIT("X-Amz-Content-Sha256"));
    return in_url ? in_url : s3_header(request, LIT("x-amz-content-sha256"));
}

/* ---- times ---- */

/* False also before 1970. */
static bool parse_time(Slice text, const char *format, int64_t *out_s) {
    char *terminated = slice_to_text(text);
    struct tm parts = {0};
    const char *end = strptime(terminated, format, &parts);
    const bool is_whole = end == terminated + text.len;
    mem_free(terminated);
    if (!is_whole || parts.tm_year < 70)
        return false;
    const int64_t days =
        date_to_days(1900 + parts.tm_year, (unsigned)parts.tm_mon + 1, (unsigned)parts.tm_mday);
    *out_s =
        ((days * 24 + parts.tm_hour) * 60 + parts.tm_min) * 60 + parts.tm_sec - parts.tm_gmtoff;
    return true;
}

static bool parse_amz_time(Slice text, int64_t *out_s) {
    return text.len == TIME_LEN && parse_time(text, "%Y%m%dT%H%M%SZ", out_s);
}

static bool parse_any_time(Slice text, int64_t *out_s) {
    return parse_amz_time(text, out_s) || parse_time(text, "%a, %d %b %Y %H:%M:%S GMT", out_s) ||
           parse_time(text, "%a, %d %b %Y %H:%M:%S UTC", out_s) ||
           parse_time(text, "%a, %d %b %Y %H:%M:%S %z", out_s);
}

static Slice write_amz_time(int64_t time_s, Arena *arena) {
    const time_t time = (time_t)time_s;
    struct tm parts;
    char *text = arena_alloc(arena, TIME_LEN + 1);
    return slice_from(text,
                      strftime(text, TIME_LEN + 1, "%Y%m%dT%H%M%SZ", gmtime_r(&time, &parts)));
}

static S3Fault check_header_time(const S3Request *request, int64_t now_s, int64_t *out_s) {
    const Slice *time = s3_find_pair(request->sent_headers, LIT("x-amz-date"));
    if (!parse_any_time(time ? *time : signature_value(request->sent_headers, LIT("date")), out_s))
        return s3_fault(S3_AccessDenied, "A signature needs a valid Date or x-amz-date header.");
    if (*out_s < now_s - SIGNATURE_SKEW_S_MAX || *out_s > now_s + SIGNATURE_SKEW_S_MAX)
        return s3_fault(S3_RequestTimeTooSkewed, NULL);
    return S3_NO_FAULT;
}

/* Clients look for this text. */
static S3Fault expired(void) {
    return s3_fault(S3_AccessDenied, "Request has expired");
}

/* ---- version 4 ---- */

static bool cut_last(Slice *rest, char separator, Slice *out_last) {
    const char *at = rest->len ? memrchr(rest->ptr, separator, rest->len) : NULL;
    if (!at)
        return false;
    *out_last = slice_from_at(*rest, (size_t)(at - rest->ptr) + 1);
    *rest = slice_first(*rest, (size_t)(at - rest->ptr));
    return true;
}

/* "<key>/<date>/<region>/s3/aws4_request", where the key may contain slashes. */
static S3Fault parse_credential(Slice credential, S3Error malformed, Signature *out) {
    Slice key = credential, date, region, service, end;
    if (!cut_last(&key, '/', &end) || !cut_last(&key, '/', &service) ||
        !cut_last(&key, '/', &region) || !cut_last(&key, '/', &date) || date.len != DATE_LEN ||
        !slice_equal(end, LIT("aws4_request")))
        return s3_fault(malformed, "The credential must be KEY/YYYYMMDD/REGION/s3/aws4_request.");
    out->key_id = key;
    out->scope = slice_from_at(credential, key.len + 1);
    if (!slice_equal(service, LIT("s3")))
        return s3_fault(malformed, "The service in the credential must be s3.");
    return S3_NO_FAULT;
}

static S3Fault check_scope_date(const Signature *signature, S3Error malformed) {
    if (!slice_starts_with(signature->time, slice_first(signature->scope, DATE_LEN)))
        return s3_fault(malformed, "The date in the credential is not that of the request.");
    return S3_NO_FAULT;
}

static S3Fault check_algorithm(Slice algorithm, S3Error malformed) {
    if (slice_equal(algorithm, LIT(V4A_ALGORITHM)))
        return s3_fault(S3_NotImplemented, "SigV4a (" V4A_ALGORITHM ")");
    if (!slice_equal(algorithm, LIT(V4_ALGORITHM)))
        return s3_fault(malformed, "The signature algorithm must be " V4_ALGORITHM ".");
    return S3_NO_FAULT;
}

/* "Credential=..., SignedHeaders=..., Signature=..." */
static bool parse_components(Slice text, Slice *out_credential, Signature *out) {
    Slice value, name;
    while (slice_cut(&text, ',', &value)) {
        value = slice_trim(value);
        (void)slice_cut(&value, '=', &name);
        Slice *to = slice_equal(name, LIT("Credential"))      ? out_credential
                    : slice_equal(name, LIT("SignedHeaders")) ? &out->signed_headers
                    : slice_equal(name, LIT("Signature"))     ? &out->value
                                                              : NULL;
        if (!to || to->len)
            return false;
        *to = value;
    }
    return out_credential->len && out->signed_headers.len && out->value.len;
}

static S3Fault parse_v4_header(const S3Request *request, Slice components, int64_t now_s,
                               Signature *out) {
    Slice credential = {0};
    int64_t time_s;
    if (!parse_components(components, &credential, out))
        return s3_fault(S3_AuthorizationHeaderMalformed,
                        "The Authorization header needs Credential, SignedHeaders and Signature.");
    S3Fault fault = parse_credential(credential, S3_AuthorizationHeaderMalformed, out);
    if (fault.error)
        return fault;
    if (!s3_find_pair(request->sent_headers, LIT("x-amz-content-sha256")) &&
        (request->length > 0 || s3_find_pair(request->sent_headers, LIT("transfer-encoding"))))
        return s3_fault(S3_InvalidRequest,
                        "Missing required header for this request: x-amz-content-sha256");
    fault = check_header_time(request, now_s, &time_s);
    if (fault.error)
        return fault;
    out->time = write_amz_time(time_s, request->arena);
    return check_scope_date(out, S3_AuthorizationHeaderMalformed);
}

static S3Fault parse_v4_url(ObjectPairs parameters, int64_t now_s, Signature *out) {
    const S3Error malformed = S3_AuthorizationQueryParametersError;
    const Slice credential = signature_value(parameters, LIT("X-Amz-Credential"));
    int64_t time_s;
    uint64_t expires_s;
    *out = (Signature){.version = SIGNATURE_V4,
                       .place = SIGNED_IN_URL,
                       .value = signature_value(parameters, LIT("X-Amz-Signature")),
                       .time = signature_value(parameters, LIT("X-Amz-Date")),
                       .signed_headers = signature_value(parameters, LIT("X-Amz-SignedHeaders"))};
    S3Fault fault = check_algorithm(signature_value(parameters, LIT("X-Amz-Algorithm")), malformed);
    if (!fault.error)
        fault = parse_credential(credential, malformed, out);
    if (fault.error)
        return fault;
    if (!out->value.len || !out->signed_headers.len)
        return s3_fault(malformed, "The URL needs X-Amz-SignedHeaders and X-Amz-Signature.");
    if (!parse_amz_time(out->time, &time_s))
        return s3_fault(malformed, "X-Amz-Date must have the form YYYYMMDDTHHMMSSZ.");
    if (slice_parse_u64(signature_value(parameters, LIT("X-Amz-Expires")), &expires_s) != OK ||
        expires_s > SIGNATURE_EXPIRES_S_MAX)
        return s3_fault(malformed, "X-Amz-Expires must be from 0 to 604800 seconds (a week).");
    if (time_s > now_s + SIGNATURE_SKEW_S_MAX)
        return s3_fault(S3_AccessDenied, "Request is not valid yet");
    return now_s >= time_s + (int64_t)expires_s ? expired() : check_scope_date(out, malformed);
}

static S3Fault parse_v4_form(ObjectPairs fields, Signature *out) {
    int64_t time_s;
    out->version = SIGNATURE_V4;
    out->value = signature_value(fields, LIT("x-amz-signature"));
    out->time = signature_value(fields, LIT("x-amz-date"));
    S3Fault fault =
        check_algorithm(signature_value(fields, LIT("x-amz-algorithm")), S3_InvalidArgument);
    if (!fault.error)
        fault = parse_credential(signature_value(fields, LIT("x-amz-credential")),
                                 S3_InvalidArgument, out);
    if (fault.error)
        return fault;
    if (!out->value.len || !out->policy.len || !parse_amz_time(out->time, &time_s))
        return s3_fault(S3_InvalidArgument,
                        "A signed form needs the fields policy, x-amz-date and x-amz-signature.");
    return check_scope_date(out, S3_InvalidArgument);
}

/* ---- version 2 ---- */

/* "<key>:<signature>" */
static S3Fault parse_v2_header(const S3Request *request, Slice text, int64_t now_s,
                               Signature *out) {
    int64_t time_s;
    if (!cut_last(&text, ':', &out->value))
        return s3_fault(S3_InvalidArgument, "The Authorization header must be AWS KEY:SIGNATURE.");
    out->key_id = text;
    if (!s3_find_pair(request->sent_headers, LIT("x-amz-date")))
        out->time = signature_value(request->sent_headers, LIT("date"));
    return check_header_time(request, now_s, &time_s);
}

static S3Fault parse_v2_url(ObjectPairs parameters, int64_t now_s, Signature *out) {
    int64_t expires_s;
    *out = (Signature){.version = SIGNATURE_V2,
                       .place = SIGNED_IN_URL,
                       .key_id = signature_value(parameters, LIT("AWSAccessKeyId")),
                       .value = signature_value(parameters, LIT("Signature")),
                       .time = signature_value(parameters, LIT("Expires"))};
    if (!out->key_id.len || !out->value.len || slice_parse_i64(out->time, &expires_s) != OK)
        return s3_fault(S3_AccessDenied,
                        "The URL needs AWSAccessKeyId, Signature, and Expires as a Unix time.");
    return now_s >= expires_s ? expired() : S3_NO_FAULT;
}

static S3Fault parse_v2_form(ObjectPairs fields, Signature *out) {
    out->version = SIGNATURE_V2;
    out->key_id = signature_value(fields, LIT("awsaccesskeyid"));
    out->value = signature_value(fields, LIT("signature"));
    if (!out->key_id.len || !out->value.len || !out->policy.len)
        return s3_fault(S3_InvalidArgument,
                        "A signed form needs the fields AWSAccessKeyId, policy and signature.");
    return S3_NO_FAULT;
}

/* ---- any version ---- */

static S3Fault parse_header(const S3Request *request, Slice header, int64_t now_s, Signature *out) {
    Slice scheme;
    (void)slice_cut(&header, ' ', &scheme);
    out->place = SIGNED_IN_HEADER;
    out->version = slice_equal(scheme, LIT("AWS")) ? SIGNATURE_V2 : SIGNATURE_V4;
    if (out->version == SIGNATURE_V2)
        return parse_v2_header(request, slice_trim(header), now_s, out);
    const S3Fault fault = check_algorithm(scheme, S3_InvalidArgument);
    return fault.error ? fault : parse_v4_header(request, header, now_s, out);
}

static S3Fault refuse_token(void) {
    return s3_fault(S3_NotImplemented, "Temporary credentials (" TOKEN ")");
}

static bool has_token(ObjectPairs pairs) {
    for (size_t i = 0; i < pairs.len; i++)
        if (pairs.at[i].value.len && slice_equal_ignoring_case(pairs.at[i].name, LIT(TOKEN)))
            return true;
    return false;
}

S3Fault signature_parse(const S3Request *request, int64_t now_s, Signature *out) {
    const ObjectPairs parameters = request->parameters;
    const Slice header = signature_value(request->sent_headers, LIT("authorization"));
    const bool has_v4_url = s3_find_pair(parameters, LIT("X-Amz-Algorithm")) ||
                            s3_find_pair(parameters, LIT("X-Amz-Credential")) ||
                            s3_find_pair(parameters, LIT("X-Amz-Signature"));
    const bool has_v2_url = s3_find_pair(parameters, LIT("AWSAccessKeyId")) ||
                            s3_find_pair(parameters, LIT("Signature"));
    *out = (Signature){0};
    if ((header.len > 0) + has_v4_url + has_v2_url > 1)
        return s3_fault(S3_InvalidArgument, "A request may have only one signature: in the "
                                            "Authorization header, or in the URL.");
    if (has_token(request->sent_headers) || has_token(parameters))
        return refuse_token();
    if (header.len)
        return parse_header(request, header, now_s, out);
    if (has_v4_url)
        return parse_v4_url(parameters, now_s, out);
    return has_v2_url ? parse_v2_url(parameters, now_s, out) : S3_NO_FAULT;
}

S3Fault signature_parse_form(ObjectPairs fields, Signature *out) {
    const bool has_v4 = s3_find_pair(fields, LIT("x-amz-algorithm")) ||
                        s3_find_pair(fields, LIT("x-amz-credential")) ||
                        s3_find_pair(fields, LIT("x-amz-signature"));
    const bool has_v2 =
        s3_find_pair(fields, LIT("awsaccesskeyid")) || s3_find_pair(fields, LIT("signature"));
    *out = (Signature){.place = SIGNED_IN_FORM, .policy = signature_value(fields, LIT("policy"))};
    if (has_v4 && has_v2)
        return s3_fault(S3_InvalidArgument, "A form may have only one signature.");
    if (has_token(fields))
        return refuse_token();
    return has_v4 ? parse_v4_form(fields, out) : has_v2 ? parse_v2_form(fields, out) : S3_NO_FAULT;
}
