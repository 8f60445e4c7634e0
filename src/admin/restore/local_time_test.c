#include "admin/restore/local_time.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "proto/timefmt.h"

static int in_new_york(void **state) {
    return setenv("TZ", "EST5EDT,M3.2.0,M11.1.0", 1);
}

static int64_t utc(const char *text) {
    int64_t time_ns;
    assert_int_equal(time_parse(slice_of_text(text), &time_ns), OK);
    return time_ns;
}

static void a_time_without_an_offset_is_local(void **state) {
    static const char *const cases[][2] = {
        {"2026-12-01 14:26:03", "2026-12-01T19:26:03Z"},
        {" 2026-07-01T14:26:03.5\r\n", "2026-07-01T18:26:03.5Z"},
        {"2026-12-01 14:26:03 EST", "2026-12-01T19:26:03Z"},
        {"2026-12-01 14:26:03 UTC", "2026-12-01T14:26:03Z"},
        {"2026-12-01 14:26:03Z", "2026-12-01T14:26:03Z"},
        {"2026-12-01T14:26:03+01:00", "2026-12-01T13:26:03Z"},
        {"2026-11-01 01:30:00", "2026-11-01T05:30:00Z"},
        {"2026-11-01 01:30:00 EST", "2026-11-01T06:30:00Z"},
    };
    int64_t time_ns;

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(local_time_parse(slice_of_text(cases[i][0]), &time_ns), OK);
        assert_int_equal(time_ns, utc(cases[i][1]));
    }
}

static void a_time_that_never_was_is_refused(void **state) {
    int64_t time_ns;

    assert_int_equal(local_time_parse(LIT("2026-03-08 02:30:00"), &time_ns), ERR_RANGE);
    assert_int_equal(local_time_parse(LIT("2026-12-01 14:26:03 CET"), &time_ns), ERR_RANGE);
    assert_int_equal(local_time_parse(LIT("2026-02-30 14:26:03"), &time_ns), ERR_SYNTAX);
    assert_int_equal(local_time_parse(LIT("9999-12-01 14:26:03"), &time_ns), ERR_SYNTAX);
    assert_int_equal(local_time_parse(LIT("2026-12-01"), &time_ns), ERR_SYNTAX);
    assert_int_equal(local_time_parse(LIT(""), &time_ns), ERR_SYNTAX);
}

static void a_time_is_shown_in_both_zones_with_its_age(void **state) {
    static const char *const cases[][2] = {
        {"2026-12-01T09:00:01Z", "1 second ago"},  {"2026-12-01T10:30:00Z", "90 minutes ago"},
        {"2026-12-01T13:55:00Z", "5 hours ago"},   {"2026-12-04T09:00:00Z", "3 days ago"},
        {"2026-12-01T08:00:00Z", "in 60 minutes"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Buf shown = {0}, wanted = {0};
        local_time_write(&shown, utc("2026-12-01T09:00:00.5Z"), utc(cases[i][0]));
        buf_printf(&wanted, "2026-12-01T09:00:00.5Z (2026-12-01 04:00:00 EST, %s)", cases[i][1]);
        assert_string_equal(buf_text(&shown), buf_text(&wanted));
        buf_done(&shown);
        buf_done(&wanted);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_time_without_an_offset_is_local),
        cmocka_unit_test(a_time_that_never_was_is_refused),
        cmocka_unit_test(a_time_is_shown_in_both_zones_with_its_age),
    };
    return cmocka_run_group_tests(tests, in_new_york, NULL);
}
