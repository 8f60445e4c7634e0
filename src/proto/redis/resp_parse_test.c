#include "proto/redis/resp_parse.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { BYTES_MAX = 100 * 1000 };

/* wanted has a bar behind each argument. */
static void assert_args(const RespRequest *request, const char *wanted) {
    Buf joined = {0};

    for (size_t i = 0; i < request->args.len; i++)
        buf_printf(&joined, "%.*s|", SLICE_ARG(request->args.at[i]));
    assert_string_equal(buf_text(&joined), wanted);
    buf_done(&joined);
}

static void a_request_is_parsed_when_its_last_byte_has_come(void **state) {
    static const char *const cases[][2] = {
        {"*3\r\n$3\r\nSET\r\n$0\r\n\r\n$12\r\nhello\r\nworld\r\n", "SET||hello\r\nworld|"},
        {"*0\r\n", ""},
        {"*-1\r\n", ""},
        {"\r\n", ""},
        {"  GET \t k\n", "GET|k|"},
        {"\"a\\x41\\n\\\"\\xZ\" 'it\\'s \\n' \"\" a\"b c\"\r\n", "aA\n\"xZ|it's \\n||ab c|"},
    };
    RespParser parser = {.bytes_max = BYTES_MAX};
    RespRequest request = {0};

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const Slice text = slice_of_text(cases[i][0]);
        for (size_t len = 1; len < text.len; len++) {
            char *moved = mem_copy(text.ptr, len);
            assert_int_equal(resp_parse(&parser, slice_from(moved, len), &request), RESP_MORE);
            assert_true(request.size > len && request.size <= text.len);
            mem_free(moved);
        }
        assert_int_equal(resp_parse(&parser, text, &request), RESP_PARSED);
        assert_int_equal(request.size, text.len);
        assert_args(&request, cases[i][1]);
    }
    resp_request_done(&request);
}

static void assert_refused(Slice text, bool is_stranger, RespParse kind, const char *why) {
    RespParser parser = {.bytes_max = BYTES_MAX, .is_stranger = is_stranger};
    RespRequest request = {0};

    assert_int_equal(resp_parse(&parser, text, &request), kind);
    assert_string_equal(buf_text(&request.text) + strlen("ERR Protocol error: "), why);
    resp_request_done(&request);
}

static void a_malformed_request_gets_the_reason(void **state) {
    static const char *const cases[][2] = {
        {"*\r\n", "invalid multibulk length"},
        {"*+1\r\n", "invalid multibulk length"},
        {"*1\rx", "invalid CRLF in request"},
        {"*111111111111111111111111", "invalid multibulk length"},
        {"*1\r\n$-1\r\n", "invalid bulk length"},
        {"*1\r\n$01\r\n", "invalid bulk length"},
        {"*1\r\n$18446744073709551617\r\n", "invalid bulk length"},
        {"*1\r\n:1\r\n", "expected '$', got ':'"},
        {"*1\r\n$1\r\nabc", "invalid CRLF in request"},
        {"GET 'k\r\n", "unbalanced quotes in request"},
        {"GET \"k\\\n", "unbalanced quotes in request"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        assert_refused(slice_of_text(cases[i][0]), false, RESP_MALFORMED, cases[i][1]);
}

static void a_large_request_is_refused_before_its_bytes_have_come(void **state) {
    Buf text = {0};

    assert_refused(LIT("*1048577\r\n"), false, RESP_TOO_LARGE, "invalid multibulk length");
    assert_refused(LIT("*1\r\n$9223372036854775807\r\n"), false, RESP_TOO_LARGE,
                   "invalid bulk length");
    assert_refused(LIT("*11\r\n"), true, RESP_TOO_LARGE, "unauthenticated multibulk length");
    assert_refused(LIT("*1\r\n$16384\r\n"), true, RESP_TOO_LARGE, "unauthenticated bulk length");
    buf_printf(&text, "*2\r\n$60000\r\n%60000s\r\n$60000\r\n", "");
    assert_refused(buf_slice(&text), false, RESP_TOO_LARGE, "invalid bulk length");
    buf_clear(&text);
    buf_printf(&text, "%*s", RESP_INLINE_BYTES_MAX, "");
    assert_refused(buf_slice(&text), false, RESP_TOO_LARGE, "too big inline request");
    assert_refused(slice_first(buf_slice(&text), RESP_STRANGER_BYTES_MAX), true, RESP_TOO_LARGE,
                   "too big inline request");
    buf_done(&text);
}

static void a_reply_is_measured_only_when_it_is_whole(void **state) {
    const Slice reply = LIT("*6\r\n+OK\r\n$-1\r\n*-1\r\n$4\r\n*9\r\n\r\n%1\r\n:1\r\n~1\r\n_\r\n"
                            "=5\r\ntxt:a\r\n-ERR next\r\n");
    const size_t size = reply.len - strlen("-ERR next\r\n");

    for (size_t len = 0; len <= reply.len; len++)
        assert_int_equal(resp_reply_size(slice_first(reply, len)), len < size ? 0 : size);
    assert_int_equal(resp_reply_size(LIT("%9223372036854775807\r\n")), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_request_is_parsed_when_its_last_byte_has_come),
        cmocka_unit_test(a_malformed_request_gets_the_reason),
        cmocka_unit_test(a_large_request_is_refused_before_its_bytes_have_come),
        cmocka_unit_test(a_reply_is_measured_only_when_it_is_whole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
