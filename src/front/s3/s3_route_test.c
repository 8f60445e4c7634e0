#include "front/s3/s3_route.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "front/s3/s3_target.h"

static const S3Operation ROWS[] = {
    {.name = "ListBuckets", .method = S3_GET, .target = S3_SERVICE},
    {.name = "CreateBucket", .method = S3_PUT, .target = S3_BUCKET},
    {.name = "ListObjects", .method = S3_GET, .target = S3_BUCKET, .parameters = "marker prefix"},
    {.name = "GetObject", .method = S3_GET, .target = S3_OBJECT},
    {.name = "PutObject", .method = S3_PUT, .target = S3_OBJECT, .headers = "x-amz-meta-*"},
    {.name = "CopyObject",
     .method = S3_PUT,
     .target = S3_OBJECT,
     .selector_header = "x-amz-copy-source"},
    {.name = "UploadPart", .method = S3_PUT, .target = S3_OBJECT, .selector = "uploadId"},
    {.name = "UploadPartCopy",
     .method = S3_PUT,
     .target = S3_OBJECT,
     .selector = "uploadId",
     .selector_header = "x-amz-copy-source"},
    {.name = "Preflight", .method = S3_OPTIONS, .target = S3_OBJECT},
    {0},
};

static void describe(const char *line, const char *headers, Arena *arena, Buf *out) {
    static const S3Operation *const tables[] = {ROWS, NULL};
    Buf text = {0};
    S3Parser parser;
    S3Head head;
    S3Request request = {.arena = arena};
    buf_printf(&text, "%s HTTP/1.1\r\n%s%s\r\n\r\n", line,
               strstr(headers, "Host") ? "" : "Host: h\r\n", headers[0] ? headers : "A: b");
    Slice input = buf_slice(&text);
    s3_parser_init(&parser);
    assert_true(s3_parser_take_head(&parser, &input));
    assert_int_equal(s3_parser_end_head(&parser, arena, &head).error, S3_OK);
    s3_parser_done(&parser);
    buf_done(&text);

    S3Route route = {.refusal = s3_target_parse(&request, &head, LIT("s3.test"))};
    if (route.refusal.error == S3_OK)
        route = s3_route(&request, tables);
    if (route.refusal.error == S3_NotImplemented)
        return buf_printf(out, "501 %.*s",
                          SLICE_ARG(route.refusal.message ? slice_of_text(route.refusal.message)
                                                          : route.refusal.about));
    if (route.refusal.error != S3_OK)
        return buf_printf(out, "%s", s3_error_code(route.refusal.error));
    buf_printf(out, "%s %.*s|%.*s", route.operation->name, SLICE_ARG(request.access.bucket),
               SLICE_ARG(request.key));
    for (size_t i = request.sent_headers.len; i < request.headers.len; i++)
        buf_printf(out, " %.*s=%.*s", SLICE_ARG(request.headers.at[i].name),
                   SLICE_ARG(request.headers.at[i].value));
}

typedef struct Case {
    const char *line, *headers, *want;
} Case;

static void expect(const Case *cases, size_t count) {
    Arena *arena = arena_new();
    Buf got = {0};
    for (size_t i = 0; i < count; i++) {
        buf_clear(&got);
        describe(cases[i].line, cases[i].headers, arena, &got);
        assert_string_equal(buf_text(&got), cases[i].want);
    }
    buf_done(&got);
    arena_free(arena);
}

static void targets_name_a_bucket_and_a_key(void **state) {
    (void)state;
    static const Case cases[] = {
        {"GET /", "", "ListBuckets |"},
        {"GET /a.b.c/", "", "ListObjects a_b_c|"},
        {"GET /A_b//x/../y+%20%2F%C3%A9", "", "GetObject A_b|/x/../y+ /é"},
        {"GET http://h/b/k?x=http://y", "", "GetObject b|k"},
        {"GET http://h", "", "ListBuckets |"},
        {"GET /x/y", "Host: A.b.S3.test.:9000", "GetObject a_b|x/y"},
        {"GET /", "Host: abc.s3.test", "ListObjects abc|"},
        {"GET /x/y", "Host: s3.test", "GetObject x|y"},
        {"GET /x/y", "Host: abcs3.test", "GetObject x|y"},
        {"GET /x/y", "Host: [::1]:9000", "GetObject x|y"},
        {"GET /x/y", "Host: a\r\nHost: b", "BadRequest"},
        {"GET //k", "", "InvalidBucketName"},
        {"GET /a%2Fb", "", "InvalidBucketName"},
        {"GET /a.b_c", "", "InvalidBucketName"},
        {"GET /a..b", "", "InvalidBucketName"},
        {"GET /a.*", "", "InvalidBucketName"},
        {"GET /1.2.3.4", "", "InvalidBucketName"},
        {"GET /b/%4", "", "InvalidURI"},
        {"GET /b/%ff", "", "InvalidURI"},
        {"GET /b/%00", "", "InvalidURI"},
        {"GET /b?prefix=%zz", "", "InvalidURI"},
        {"OPTIONS *", "", "InvalidURI"},
        {"GET /b?prefix=1&prefix=2", "", "InvalidArgument"},
        {"PATCH /b/k", "", "MethodNotAllowed"},
    };
    expect(cases, sizeof cases / sizeof cases[0]);
}

static void what_is_not_handled_is_refused_by_name(void **state) {
    (void)state;
    static const Case cases[] = {
        {"PUT /b/k?x-id=PutObject&v=1&id=2", "x-amz-user-agent: x", "PutObject b|k"},
        {"PUT /b/k", "x-amz-copy-source: a", "CopyObject b|k"},
        {"PUT /b/k?uploadId=1", "x-amz-copy-source: a", "UploadPartCopy b|k"},
        {"PUT /b/k?uploadId=1", "x-amz-acl: private", "UploadPart b|k"},
        {"OPTIONS /b/k?retention", "", "Preflight b|k"},
        {"PUT /b?versioning", "", "501 PutBucketVersioning"},
        {"PUT /b/k?versionId=1&retention", "", "501 PutObjectRetention"},
        {"GET /b?metrics&id=1", "", "501 GetBucketMetricsConfiguration"},
        {"GET /b?metrics", "", "501 ListBucketMetricsConfigurations"},
        {"POST /b/k?select&select-type=2", "", "501 SelectObjectContent"},
        {"PUT /b/k?versioning", "", "MethodNotAllowed"},
        {"PUT /b/k?uploadId=1&retention", "", "InvalidArgument"},
        {"DELETE /", "", "MethodNotAllowed"},
        {"PUT /b/k?partNumber=1", "", "InvalidArgument"},
        {"GET /?max-keys=1", "", "ListBuckets |"},
        {"GET /b?start-after=a", "", "InvalidArgument"},
        {"PUT /b/k", "x-amz-acl: private", "501 The header x-amz-acl of PutObject"},
        {"PUT /b/k", "x-amz-checksum-md5: x", "501 The header x-amz-checksum-md5 of PutObject"},
        {"PUT /b/k?X-Amz-Grant-Read=x", "", "501 The header x-amz-grant-read of PutObject"},
        {"PUT /b/k?X-Amz-Date=1&X-Amz-Meta-A=b+c", "", "PutObject b|k x-amz-meta-a=b c"},
        {"PUT /b/k?x-amz-checksum-crc32=AAAAAA%3D%3D", "", "PutObject b|k"},
        {"PUT /b/k?x-amz-meta-a=1", "x-amz-meta-a: 2", "InvalidRequest"},
    };
    expect(cases, sizeof cases / sizeof cases[0]);
}

static void listings_show_dots_where_s3_allows_them(void **state) {
    (void)state;
    static const Slice cases[][2] = {
        {LIT("a_b"), LIT("a.b")},   {LIT("A_b"), LIT("A_b")}, {LIT("a__b"), LIT("a__b")},
        {LIT("a-_b"), LIT("a-_b")}, {LIT("ab_"), LIT("ab_")}, {LIT("1_2_3_4"), LIT("1_2_3_4")},
    };
    Arena *arena = arena_new();
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        assert_true(slice_equal(s3_bucket_spelling(arena, cases[i][0]), cases[i][1]));
    arena_free(arena);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(targets_name_a_bucket_and_a_key),
        cmocka_unit_test(what_is_not_handled_is_refused_by_name),
        cmocka_unit_test(listings_show_dots_where_s3_allows_them),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
