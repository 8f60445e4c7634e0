/* The keys, requests and signatures are the examples of Amazon's documentation. */
#include "front/s3/auth/signature.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "front/s3/auth/aws_chunked.h"
#include "front/s3/s3_target.h"

#define KEY    "AKIAIOSFODNN7EXAMPLE"
#define SECRET "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
#define SCOPE  "20130524/us-east-1/s3/aws4_request"
#define TIME   "20130524T000000Z"
#define HOST   "host: examplebucket.s3.amazonaws.com\n"
#define NO_BODY                                                                                    \
    "x-amz-content-sha256: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855\n"
#define USUAL HOST NO_BODY "x-amz-date: " TIME "\n"
#define SIGNED(headers, signature)                                                                 \
    "authorization: AWS4-HMAC-SHA256 Credential=" KEY "/" SCOPE ",SignedHeaders=" headers          \
    ", Signature=" signature "\n"
#define LIST_SIGNED                                                                                \
    SIGNED("host;x-amz-content-sha256;x-amz-date",                                                 \
           "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7")
#define PUT_HEADERS                                                                                \
    HOST "date: Fri, 24 May 2013 00:00:00 GMT\nx-amz-date: " TIME                                  \
         "\nx-amz-storage-class: REDUCED_REDUNDANCY\n"                                             \
         "x-amz-content-sha256: "                                                                  \
         "44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072\n" SIGNED(              \
             "date;host;x-amz-content-sha256;x-amz-date;x-amz-storage-class",                      \
             "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd")
#define URL(expires)                                                                               \
    "/test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=" KEY                             \
    "%2F20130524%2Fus-east-1%2Fs3%2Faws4_request&X-Amz-Date=" TIME "&X-Amz-Expires=" expires       \
    "&X-Amz-SignedHeaders=host&X-Amz-Signature="                                                   \
    "aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404"
#define V2_HOST "host: johnsmith.s3.amazonaws.com\n"
#define V2_URL                                                                                     \
    "/photos/puppy.jpg?AWSAccessKeyId=" KEY                                                        \
    "&Expires=1175139620&Signature=NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D"

enum { THEN_S = 1369353600, V2_THEN_S = 1175024202, V2_EXPIRES_S = 1175139620 };

typedef struct Case {
    S3Method method;
    const char *url, *headers;
    int64_t now_s;
    S3Error want;
} Case;

static S3Error judge(const Case *one) {
    ObjectPair headers[16];
    S3Head head = {.has_method = true,
                   .method = one->method,
                   .url = slice_of_text(one->url),
                   .headers.at = headers};
    S3Request request = {.arena = arena_new()};
    for (Slice rest = slice_of_text(one->headers), line, name;
         slice_cut(&rest, '\n', &line) && line.len;) {
        assert_true(slice_cut(&line, ':', &name));
        headers[head.headers.len++] = (ObjectPair){name, slice_trim(line)};
    }
    assert_int_equal(s3_target_parse(&request, &head, LIT("s3.amazonaws.com")).error, S3_OK);
    Signature signature;
    SignedTexts texts = {0};
    SigningKey4 key;
    S3Fault fault = signature_parse(&request, one->now_s, &signature);
    if (!fault.error) {
        assert_true(slice_equal(signature.key_id, LIT(KEY)));
        signing_derive_key(LIT(SECRET), signature.scope, &key);
        fault = signature.version == SIGNATURE_V4
                    ? signature_check_v4(&request, &signature, &key, &texts)
                    : signature_check_v2(&request, &signature, LIT(SECRET), &texts);
    }
    buf_done(&texts.canonical_request);
    buf_done(&texts.string_to_sign);
    arena_free(request.arena);
    return fault.error;
}

static void judge_all(const Case *cases, size_t count) {
    for (size_t i = 0; i < count; i++) {
        const S3Error error = judge(&cases[i]);
        if (error != cases[i].want)
            fail_msg("case %zu (%s) has error %d", i, cases[i].url, (int)error);
    }
}

static void the_examples_match_in_any_spelling(void **state) {
    (void)state;
    static const Case cases[] = {
        {S3_GET, "/test.txt",
         USUAL "range: bytes=0-9\n" SIGNED(
             "host;range;x-amz-content-sha256;x-amz-date",
             "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"),
         THEN_S},
        {S3_GET, "/?lifecycle",
         USUAL SIGNED("host;x-amz-content-sha256;x-amz-date",
                      "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543"),
         THEN_S},
        {S3_PUT, "/test%24file.text", PUT_HEADERS, THEN_S},
        {S3_PUT, "/%74est$file.text", PUT_HEADERS, THEN_S},
        {S3_GET, "/?max-keys=2&prefix=J", USUAL LIST_SIGNED, THEN_S - 900},
        {S3_GET, "/?prefix=%4a&&max-keys=2", USUAL LIST_SIGNED "accept: */*\n", THEN_S + 900},
        {S3_GET, URL("86400"), HOST, THEN_S + 86399},
        {S3_GET, V2_URL, V2_HOST, V2_EXPIRES_S - 1},
        {S3_GET, "/photos/puppy.jpg",
         V2_HOST "date: Tue, 27 Mar 2007 19:36:42 +0000\nauthorization: AWS " KEY
                 ":bWq2s1WEIj+Ydj0vQ697zp+IXMU=\n",
         V2_THEN_S},
    };
    judge_all(cases, sizeof cases / sizeof cases[0]);
}

static void changed_late_and_malformed_requests_get_the_errors_of_s3(void **state) {
    (void)state;
    static const Case cases[] = {
        {S3_DELETE, "/?max-keys=2&prefix=J", USUAL LIST_SIGNED, THEN_S, S3_SignatureDoesNotMatch},
        {S3_GET, "/?max-keys=2&prefix=K", USUAL LIST_SIGNED, THEN_S, S3_SignatureDoesNotMatch},
        {S3_GET, "/?max-keys=2&prefix=J", USUAL LIST_SIGNED "x-amz-acl: private\n", THEN_S,
         S3_AccessDenied},
        {S3_GET, "/", USUAL SIGNED("x-amz-date", "00"), THEN_S, S3_AccessDenied},
        {S3_GET, "/", USUAL SIGNED("host;host;x-amz-date", "00"), THEN_S, S3_SignatureDoesNotMatch},
        {S3_GET, "/", USUAL LIST_SIGNED, THEN_S + 901, S3_RequestTimeTooSkewed},
        {S3_GET, "/", USUAL LIST_SIGNED, THEN_S - 901, S3_RequestTimeTooSkewed},
        {S3_GET, "/", HOST NO_BODY LIST_SIGNED, THEN_S, S3_AccessDenied},
        {S3_GET, "/", HOST NO_BODY LIST_SIGNED "date: Tue, 07 Jul 1950 21:53:04 GMT\n", THEN_S,
         S3_AccessDenied},
        {S3_GET, "/", HOST NO_BODY LIST_SIGNED "x-amz-date: 20130523T235959Z\n", THEN_S,
         S3_AuthorizationHeaderMalformed},
        {S3_GET, "/", HOST "x-amz-date: " TIME "\n" LIST_SIGNED, THEN_S, S3_SignatureDoesNotMatch},
        {S3_GET, "/", HOST "x-amz-date: " TIME "\ntransfer-encoding: chunked\n" LIST_SIGNED, THEN_S,
         S3_InvalidRequest},
        {S3_GET, "/", USUAL "authorization: AWS4-HMAC-SHA256 Credential=a\n", THEN_S,
         S3_AuthorizationHeaderMalformed},
        {S3_GET, "/", USUAL "authorization: Bearer a\n", THEN_S, S3_InvalidArgument},
        {S3_GET, "/", USUAL "authorization: AWS a\n", THEN_S, S3_InvalidArgument},
        {S3_GET, "/", USUAL "authorization: AWS4-ECDSA-P256-SHA256 a\n", THEN_S, S3_NotImplemented},
        {S3_GET, "/", USUAL LIST_SIGNED "x-amz-security-token: a\n", THEN_S, S3_NotImplemented},
        {S3_GET, URL("86400"), USUAL LIST_SIGNED, THEN_S, S3_InvalidArgument},
        {S3_GET, URL("86400"), HOST, THEN_S + 86400, S3_AccessDenied},
        {S3_GET, URL("86400"), HOST, THEN_S - 901, S3_AccessDenied},
        {S3_GET, URL("86400"), HOST "x-amz-copy-source: a/b\n", THEN_S, S3_AccessDenied},
        {S3_GET, URL("86400") "&tagging", HOST, THEN_S, S3_SignatureDoesNotMatch},
        {S3_GET, URL("604800"), HOST, THEN_S, S3_SignatureDoesNotMatch},
        {S3_GET, URL("604801"), HOST, THEN_S, S3_AuthorizationQueryParametersError},
        {S3_GET, URL("-1"), HOST, THEN_S, S3_AuthorizationQueryParametersError},
        {S3_GET, "/a?X-Amz-Signature=00", HOST, THEN_S, S3_AuthorizationQueryParametersError},
        {S3_GET, V2_URL, V2_HOST, V2_EXPIRES_S, S3_AccessDenied},
        {S3_GET, V2_URL, HOST, V2_THEN_S, S3_SignatureDoesNotMatch},
        {S3_GET, V2_URL "&X-Amz-Copy-Source=a/b", V2_HOST, V2_THEN_S, S3_SignatureDoesNotMatch},
        {S3_GET, V2_URL "&response-content-type=a", V2_HOST, V2_THEN_S, S3_SignatureDoesNotMatch},
    };
    judge_all(cases, sizeof cases / sizeof cases[0]);
}

/* ---- chunks ---- */

enum { PAYLOAD_BYTES = 65536 + 1024 };

static void write_chunks(Buf *out, const char *const signatures[3], const char *trailer) {
    static const size_t lengths[] = {65536, 1024, 0};
    for (size_t i = 0; i < 3; i++) {
        buf_printf(out, "%zx;chunk-signature=%s\r\n", lengths[i], signatures[i]);
        memset(buf_reserve(out, lengths[i]), 'a', lengths[i]);
        out->len += lengths[i];
        buf_printf(out, "%s\r\n", lengths[i] ? "" : trailer);
    }
}

/* seed NULL: unsigned. */
static S3Error decode(Slice body, const char *seed, size_t step, size_t *out_len) {
    ChunkSigning signing = {
        .time = LIT(TIME), .scope = LIT(SCOPE), .request_signature = slice_of_text(seed)};
    signing_derive_key(LIT(SECRET), LIT(SCOPE), &signing.key);
    AwsChunked *decoder = aws_chunked_new(seed ? &signing : NULL);
    S3Fault fault = S3_NO_FAULT;
    Slice payload, name, value;
    for (*out_len = 0; body.len && !fault.error; body = slice_from_at(body, step))
        for (Slice piece = slice_first(body, step); piece.len && !fault.error;
             *out_len += payload.len)
            fault = aws_chunked_decode(decoder, &piece, &payload);
    if (!fault.error)
        fault = aws_chunked_end(decoder, &name, &value);
    aws_chunked_free(decoder);
    return fault.error;
}

static void check_chunks(const char *seed, const char *const signatures[3], const char *trailer) {
    Buf body = {0};
    size_t len;
    write_chunks(&body, signatures, trailer);
    for (size_t step = 1; step < 10 * body.len; step *= 7) {
        assert_int_equal(decode(buf_slice(&body), seed, step, &len), S3_OK);
        assert_int_equal(len, PAYLOAD_BYTES);
    }
    assert_int_equal(decode(slice_first(buf_slice(&body), PAYLOAD_BYTES), seed, 999, &len),
                     S3_IncompleteBody);
    /* A byte of the payload, and a digit of the last signature. */
    const size_t changed[] = {1000, body.len - 6};
    for (size_t i = 0; i < 2; i++) {
        body.ptr[changed[i]] ^= 1;
        assert_int_equal(decode(buf_slice(&body), seed, 999, &len), S3_SignatureDoesNotMatch);
        body.ptr[changed[i]] ^= 1;
    }
    buf_done(&body);
}

static void signed_chunks_match_however_they_arrive(void **state) {
    (void)state;
    check_chunks(
        "4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9",
        (const char *[]){"ad80c730a21e5b8d04586a2213dd63b9a0e99e0e2307b0ade35a65485a288648",
                         "0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497",
                         "b6c6ea8a5354eaf15b3cb7646744f4275b71ea724fed81ceb9323e279d449df9"},
        "");
    check_chunks(
        "106e2a8a18243abcf37539882f36619c00e2dfc72633413f02d3b74544bfeb8e",
        (const char *[]){"b474d8862b1487a5145d686f57f013e54db672cee1c953b3010fb58501ef5aa2",
                         "1c1344b170168f8e65b41376b44b20fe354e373826ccbbe2c1d40a8cae51e5c7",
                         "2ca2aba2005185cf7159c6277faf83795951dd77a3a99e6e65d5c9f85863f992"},
        "x-amz-checksum-crc32c:sOO8/Q==\r\nx-amz-trailer-signature:"
        "d81f82fc3505edab99d459891051a732e8730629a2e4a59689829ca17fe2e435\r\n");
}

static void broken_framing_is_refused(void **state) {
    (void)state;
    static const struct {
        const char *body;
        S3Error want;
    } cases[] = {
        {"2\r\nab\r\n0\r\nx-amz-checksum-crc32:AAAAAA==\n\r\n\r\n", S3_OK},
        {"", S3_IncompleteBody},
        {"2\r\nabc\r\n0\r\n\r\n", S3_IncompleteBody},
        {"2\nab\n0\n\n", S3_IncompleteBody},
        {"x\r\n", S3_IncompleteBody},
        {"10000000000000000\r\n\r\n", S3_IncompleteBody},
        {"0\r\nno colon\r\n\r\n", S3_MalformedTrailerError},
        {"0\r\na:1\r\nb:2\r\n\r\n", S3_MalformedTrailerError},
    };
    size_t len;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        assert_int_equal(decode(slice_of_text(cases[i].body), NULL, 3, &len), cases[i].want);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_examples_match_in_any_spelling),
        cmocka_unit_test(changed_late_and_malformed_requests_get_the_errors_of_s3),
        cmocka_unit_test(signed_chunks_match_however_they_arrive),
        cmocka_unit_test(broken_framing_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
