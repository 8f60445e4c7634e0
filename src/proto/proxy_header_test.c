#include "proto/proxy_header.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define V2(rest) LIT("\r\n\r\n\0\r\nQUIT\n" rest)

static void a_header_is_read_once_it_is_whole(void **state) {
    const struct {
        Slice bytes;
        const char *ip;
        uint16_t port;
    } cases[] = {
        {LIT("PROXY TCP4 192.0.2.7 192.0.2.1 65535 4222\r\n"), "192.0.2.7", 65535},
        {LIT("PROXY TCP6 2001:DB8:0::1 ::1 9 4222\r\n"), "2001:db8::1", 9},
        {LIT("PROXY TCP6 ::ffff:192.0.2.7 ::1 9 4222\r\n"), "192.0.2.7", 9},
        {LIT("PROXY UNKNOWN a b c d e f g\r\n"), "", 0},
        {V2("\x21\x11\0\x0f\xc0\0\2\7\xc0\0\2\1\1\2\0\1\4\0\0"), "192.0.2.7", 258},
        {V2("\x20\0\0\0"), "", 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        ProxyHeader header;
        const char *why;
        for (size_t n = 0; n < cases[i].bytes.len; n++)
            assert_int_equal(proxy_header_parse(slice_first(cases[i].bytes, n), &why, &header),
                             ERR_AGAIN);
        assert_int_equal(proxy_header_parse(cases[i].bytes, &why, &header), OK);
        assert_int_equal(header.len, cases[i].bytes.len);
        assert_string_equal(header.ip, cases[i].ip);
        assert_int_equal(header.port, cases[i].port);
    }
}

static void malformed_headers_are_refused(void **state) {
    const Slice cases[] = {
        LIT("PROXY \r\n"),
        LIT("PROXY TCP4 ::1 ::1 1 2\r\n"),
        LIT("PROXY TCP4 192.0.2.7\0x 192.0.2.1 1 2\r\n"),
        LIT("PROXY TCP4 192.0.2.7 192.0.2.1 65536 2\r\n"),
        LIT("PROXY TCP4 192.0.2.7 192.0.2.1 1 2 3\r\n"),
        LIT("PROXY UDP4 192.0.2.7 192.0.2.1 1 2\r\n"),
        V2("\x11\x11\0\0"),
        V2("\x21\x11\0\1x"),
        V2("\x21\x12\0\0"),
        V2("\x21\x11\xff\xff"),
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        ProxyHeader header;
        const char *why = NULL;
        assert_int_equal(proxy_header_parse(cases[i], &why, &header), ERR_SYNTAX);
        assert_non_null(why);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_header_is_read_once_it_is_whole),
        cmocka_unit_test(malformed_headers_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
