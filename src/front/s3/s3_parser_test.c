#include "front/s3/s3_parser.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* Writes "URL name=value ... [" for a head, then the payload and "]"; "!Code" for a refusal. */
static void take(S3Parser *parser, Slice *input, Arena *arena, Buf *out) {
    if (parser->payload_left > 0) {
        const Slice payload = slice_first(*input, (size_t)parser->payload_left);
        buf_append(out, payload);
        s3_parser_take_payload(parser, input, payload.len);
    } else if (s3_parser_is_in_body(parser)) {
        if (!s3_parser_take_framing(parser, input))
            buf_append_lit(out, "!");
    } else if (s3_parser_take_head(parser, input)) {
        S3Head head;
        const S3Error error = s3_parser_end_head(parser, arena, &head).error;
        if (error != S3_OK)
            return buf_printf(out, "!%s", s3_error_code(error));
        buf_append(out, head.url);
        for (size_t i = 0; i < head.headers.len; i++)
            buf_printf(out, " %.*s=%.*s", SLICE_ARG(head.headers.at[i].name),
                       SLICE_ARG(head.headers.at[i].value));
        buf_append(out, head.keeps_alive ? LIT(" [") : LIT(" last["));
    }
    if (parser->state == PARSER_IDLE)
        buf_append_lit(out, "]");
}

/* However the input is cut, the transcript ends in want. */
static void expect(Slice input, const char *want) {
    static const size_t steps[] = {1, 2, 7, SIZE_MAX};
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        Arena *arena = arena_new();
        S3Parser parser;
        Buf got = {0};
        s3_parser_init(&parser);
        for (Slice rest = input; rest.len > 0 && parser.state != PARSER_FAILED;) {
            Slice piece = slice_first(rest, steps[i]);
            rest = slice_from_at(rest, piece.len);
            while (piece.len > 0 && parser.state != PARSER_FAILED)
                take(&parser, &piece, arena, &got);
        }
        const size_t skipped = got.len > strlen(want) ? got.len - strlen(want) : 0;
        assert_string_equal(buf_text(&got) + skipped, want);
        buf_done(&got);
        s3_parser_done(&parser);
        arena_free(arena);
    }
}

#define CHUNKED "PUT /a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n"

static void requests_are_taken_apart(void **state) {
    (void)state;
    static const struct {
        Slice input;
        const char *want;
    } cases[] = {
        {LIT("GET /a?b HTTP/1.1\r\nHost:  h \r\nE:\r\nF: 1\r\n\r\n"), "/a?b host=h e= f=1 []"},
        {LIT("GET / HTTP/1.1\r\nA: 1\r\nB: 2\r\na: 3\r\nC: 4\r\nb: 5\r\nA: 6\r\n\r\n"),
         "/ a=1,3,6 b=2,5 c=4 []"},
        {LIT("PUT /a HTTP/1.1\r\nContent-Length: 3\r\n\r\nGET\r\nGET /b HTTP/1.0\r\n\r\n"),
         "/a content-length=3 [GET]/b last[]"},
        {LIT(CHUNKED "2;x=y\r\nab\r\n1\r\nc\r\n0\r\nT: 1\r\n\r\nGET /b HTTP/1.1\r\nA: 1\r\n\r\n"),
         "/a transfer-encoding=chunked [abc]/b a=1 []"},
        {LIT("PUT /a HTTP/1.1\r\nConnection: upgrade\r\nUpgrade: h2c\r\nContent-Length: 1\r\n\r\n"
             "xGET /b HTTP/1.1\r\n\r\n"),
         "[x]/b []"},
        {LIT(CHUNKED "2\r\nabcd1\r\ne\r\n0\r\n\r\n"), "[ab!"},
        {LIT(CHUNKED "x\r\n"), "[!"},
        {LIT(CHUNKED "10000000000000000\r\n"), "[!"},
        {LIT("PUT / HTTP/1.1\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n"),
         "!BadRequest"},
        {LIT("PUT / HTTP/1.1\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n"), "!BadRequest"},
        {LIT("PUT / HTTP/1.1\r\nContent-Length : 1\r\n\r\n"), "!BadRequest"},
        {LIT("PUT / HTTP/1.1\r\nContent-Length: -1\r\n\r\n"), "!BadRequest"},
        {LIT("PUT / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n"), "!BadRequest"},
        {LIT("PUT / HTTP/1.1\r\nTransfer-Encoding: gzip, chunked\r\n\r\n"), "!NotImplemented"},
        {LIT("GET / HTTP/2.0\r\n\r\n"), "!BadRequest"},
        {LIT("CONNECT {\"verbose\":false}\r\n"), "!BadRequest"},
        {LIT("PUT / HTTP/1.1\r\nX:\rxContent-Length: 1\r\n\r\nx"), "!BadRequest"},
        {LIT("PUT / HTTP/1.1\r\nContent-Length: 1\r\n\rXy"), "!BadRequest"},
        {LIT("\rGET / HTTP/1.1\r\n\r\n"), "!BadRequest"},
        {LIT("GET / HTTP/1.1\r\n: 1\r\n\r\n"), "!BadRequest"},
        {LIT("GET / HTTP/1.1\r\nA: 1\r\n B: 2\r\n\r\n"), "!BadRequest"},
        {LIT("GET / HTTP/1.1\r\n\r\nGET / RTSP/1.0\r\n\r\n"), "[]!BadRequest"},
        {LIT(CHUNKED "1\rXy\r\n0\r\n\r\n"), "[!"},
        {LIT(CHUNKED "1\r\n\r\r\n0\r\n\rX"), "[\r!"},
        {LIT(CHUNKED "0\r\nT: 1\r\n\n"), "[!"},
        {LIT("PING\r\n"), "!BadRequest"},
        {LIT("\x16\x03\x01"), "!BadRequest"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        expect(cases[i].input, cases[i].want);
}

static void expect_repeated(const char *before, const char *each, size_t times, const char *after,
                            const char *want) {
    Buf input = {0};
    buf_append(&input, slice_of_text(before));
    for (size_t i = 0; i < times; i++)
        buf_append(&input, slice_of_text(each));
    buf_append(&input, slice_of_text(after));
    expect(buf_slice(&input), want);
    buf_done(&input);
}

static void limits_are_kept(void **state) {
    (void)state;
    for (size_t over = 0; over <= 1; over++) {
        const char *too_large = over ? "!RequestHeaderSectionTooLarge" : "[]";
        expect_repeated("GET ", "/", S3_URL_BYTES_MAX + over, " HTTP/1.1\r\n\r\n",
                        over ? "!InvalidURI" : "[]");
        expect_repeated("GET / HTTP/1.1\r\n", "A: 1\r\n", S3_HEADERS_MAX + over, "\r\n", too_large);
        expect_repeated("GET / HTTP/1.1\r\nA: ", "x", S3_HEAD_BYTES_MAX - 23 + over, "\r\n\r\n",
                        too_large);
    }
    expect_repeated(CHUNKED "0\r\nT: ", "x", S3_HEAD_BYTES_MAX, "\r\n\r\n", "[!");
    expect_repeated(CHUNKED, "1\r\nx\r\n", S3_HEAD_BYTES_MAX, "0\r\n\r\n", "xx]");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(requests_are_taken_apart),
        cmocka_unit_test(limits_are_kept),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
