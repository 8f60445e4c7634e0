#include "auth/hours.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { HOUR = 3600, DAY = 24 * HOUR };

static void hours_open_and_close(void **state) {
    static const struct {
        int start, end, now;
        int64_t left; /* -1: closed */
    } cases[] = {
        {8 * HOUR, 17 * HOUR, 9 * HOUR, 8 * HOUR}, {8 * HOUR, 17 * HOUR, 7 * HOUR, -1},
        {8 * HOUR, 17 * HOUR, 17 * HOUR, -1},      {22 * HOUR, 6 * HOUR, 23 * HOUR, 7 * HOUR},
        {22 * HOUR, 6 * HOUR, 1 * HOUR, 5 * HOUR}, {22 * HOUR, 6 * HOUR, 12 * HOUR, -1},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        ClaimHours hours = {.start_s = cases[i].start, .end_s = cases[i].end};
        const UserGrant grant = {.hours = &hours, .hour_count = 1, .time_zone = LIT("UTC")};
        int64_t left = -1;
        Status status = hours_check(&grant, 1000 * (int64_t)DAY + cases[i].now, &left);
        assert_int_equal(status, cases[i].left < 0 ? ERR_DENIED : OK);
        if (status == OK)
            assert_int_equal(left, cases[i].left);
    }
}

static void a_zone_is_a_name_of_the_system(void **state) {
    static const char *const zones[] = {"../../etc/passwd", "/etc/localtime", "a b", "No/Such"};
    ClaimHours hours = {.end_s = DAY - 1};
    int64_t left;
    for (size_t i = 0; i < sizeof zones / sizeof zones[0]; i++) {
        const UserGrant grant = {
            .hours = &hours, .hour_count = 1, .time_zone = slice_of_text(zones[i])};
        assert_int_equal(hours_check(&grant, 1000, &left), ERR_NOT_FOUND);
    }
    const UserGrant none = {0};
    assert_int_equal(hours_check(&none, 1000, &left), OK);
    assert_int_equal(left, INT64_MAX);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hours_open_and_close),
        cmocka_unit_test(a_zone_is_a_name_of_the_system),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
