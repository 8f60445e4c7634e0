#include "stream/lifecycle/serve_obstacles.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define ENABLED(...) {.is_account_enabled = true, __VA_ARGS__}

static void each_obstacle_has_its_facts(void **state) {
    static const struct {
        ServeFacts facts;
        unsigned obstacles;
    } cases[] = {
        {ENABLED(.predates_start = true), 0},
        {{.is_account_enabled = false}, UNSERVED_NO_ACCOUNT},
        {ENABLED(.is_offline = true), UNSERVED_OFFLINE},
        {ENABLED(.is_leaving = true), UNSERVED_LEAVING},
        {ENABLED(.start_phase = START_WAITING), 0},
        {ENABLED(.start_phase = START_WAITING, .predates_start = true),
         UNSERVED_CATALOG_UNCONFIRMED},
        {ENABLED(.start_phase = START_NO_CLOCK, .predates_start = true), UNSERVED_TIME_UNKNOWN},
        {ENABLED(.start_phase = START_DAMAGED, .predates_start = true), UNSERVED_CATALOG_DAMAGED},
        {ENABLED(.start_phase = START_UNCONFIRMED, .predates_start = true), 0},
        {ENABLED(.start_phase = START_DAMAGED, .predates_start = true,
                 .group = STREAM_BOOTSTRAP_GROUP),
         UNSERVED_CATALOG_DAMAGED},
        {ENABLED(.start_phase = START_DAMAGED, .predates_start = true, .group = STREAM_IN_GROUP),
         0},
        {ENABLED(.has_other_founder = true), UNSERVED_OUTDATED_COPY},
        {ENABLED(.has_other_founder = true, .group = STREAM_BOOTSTRAP_GROUP),
         UNSERVED_OUTDATED_COPY},
        {ENABLED(.has_other_founder = true, .group = STREAM_IN_GROUP), 0},
        {ENABLED(.membership = MEMBERSHIP_REJOINING), UNSERVED_MAY_HAVE_FAILED_OVER},
        {ENABLED(.membership = MEMBERSHIP_UNCONFIRMED, .group = STREAM_IN_GROUP), 0},
        {ENABLED(.membership = MEMBERSHIP_UNCONFIRMED, .has_read_replicas = true), 0},
        {ENABLED(.membership = MEMBERSHIP_UNCONFIRMED, .group = STREAM_IN_GROUP,
                 .has_read_replicas = true),
         UNSERVED_MAY_HAVE_FAILED_OVER},
        {ENABLED(.group = STREAM_IN_GROUP, .has_read_replicas = true), 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        if (serve_obstacles(&cases[i].facts) != cases[i].obstacles)
            fail_msg("case %zu: %#x", i, serve_obstacles(&cases[i].facts));
}

static void the_end_of_one_obstacle_ends_no_other(void **state) {
    ServeFacts facts = {.membership = MEMBERSHIP_REJOINING,
                        .start_phase = START_DAMAGED,
                        .predates_start = true,
                        .has_other_founder = true};
    unsigned left = UNSERVED_NO_ACCOUNT | UNSERVED_MAY_HAVE_FAILED_OVER | UNSERVED_CATALOG_DAMAGED |
                    UNSERVED_OUTDATED_COPY;

    assert_int_equal(serve_obstacles(&facts), left);
    facts.is_account_enabled = true;
    assert_int_equal(serve_obstacles(&facts), left -= UNSERVED_NO_ACCOUNT);
    facts.membership = MEMBERSHIP_CONFIRMED;
    assert_int_equal(serve_obstacles(&facts), left - UNSERVED_MAY_HAVE_FAILED_OVER);
    facts.start_phase = START_OVER;
    assert_int_equal(serve_obstacles(&facts), UNSERVED_OUTDATED_COPY);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_obstacle_has_its_facts),
                                       cmocka_unit_test(the_end_of_one_obstacle_ends_no_other)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
