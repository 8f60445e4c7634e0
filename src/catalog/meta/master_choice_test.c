#include "catalog/meta/master_choice.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define REPORTS(...)                                                                               \
    ((PortReports){(PortReport[]){__VA_ARGS__},                                                    \
                   sizeof(PortReport[]){__VA_ARGS__} / sizeof(PortReport)})
#define MAJORITY_HEARD(...)                                                                        \
    master_majority_heard_ns((uint64_t[]){__VA_ARGS__},                                            \
                             sizeof(uint64_t[]){__VA_ARGS__} / sizeof(uint64_t))

static PortReport serving(uint32_t server, MasterRank rank) {
    return (PortReport){.server = server, .own.port = (uint16_t)(7000 + server), .rank = rank};
}

static PortReport hearing(uint32_t server, uint32_t master) {
    PortReport report = serving(server, MASTER_GOOD);

    report.master = master;
    report.passed = serving(master, MASTER_GOOD).own;
    return report;
}

static void a_master_that_can_serve_stays_although_others_are_better(void **state) {
    const PortReports reports = REPORTS(serving(1, MASTER_GOOD), serving(2, MASTER_UNFIT));

    assert_int_equal(master_choose(reports, 2), 2);
    assert_int_equal(master_address(reports, 2).port, 7002);
}

static void a_master_that_only_a_third_server_hears_stays(void **state) {
    const PortReports reports = REPORTS(serving(1, MASTER_LEADS_META), hearing(3, 2));

    assert_int_equal(master_choose(reports, 2), 2);
    assert_int_equal(master_address(reports, 2).port, 7002);
}

static void the_word_of_a_master_counts_more_than_that_of_a_third_server(void **state) {
    const PortReport leaving = {.server = 2};

    assert_int_equal(master_choose(REPORTS(hearing(1, 2), leaving), 2), 1);
    assert_int_equal(master_choose(REPORTS(leaving, hearing(3, 2)), 2), 3);
}

static void a_server_with_an_old_catalog_speaks_only_for_the_former_master(void **state) {
    assert_int_equal(master_address(REPORTS(hearing(3, 1)), 2).port, 0);
    assert_int_equal(master_choose(REPORTS(hearing(3, 1)), 2), 3);
}

static void the_best_server_that_can_serve_follows_a_master_that_nobody_hears(void **state) {
    const PortReport portless = {.server = 1}, unfit = serving(2, MASTER_UNFIT),
                     leader = serving(3, MASTER_LEADS_META), good = serving(4, MASTER_GOOD);

    for (uint32_t master = 0; master <= 5; master += 5) {
        assert_int_equal(master_choose(REPORTS(portless, unfit, leader, good), master), 4);
        assert_int_equal(master_choose(REPORTS(portless, unfit, leader), master), 3);
        assert_int_equal(master_choose(REPORTS(portless, unfit), master), 2);
        assert_int_equal(master_choose(REPORTS(portless), master), master);
        assert_int_equal(master_choose((PortReports){}, master), master);
    }
}

static void the_newest_catalog_names_the_master(void **state) {
    const PortReport old = {.server = 1, .index = 7, .master = 1},
                     new = {.server = 2, .index = 8, .master = 3};

    assert_int_equal(master_newest(REPORTS(old, new)), 3);
    assert_int_equal(master_newest(REPORTS(new, old)), 3);
    assert_int_equal(master_newest((PortReports){}), 0);
}

static void half_of_the_servers_are_no_majority(void **state) {
    assert_int_equal(MAJORITY_HEARD(9), 9);
    assert_int_equal(MAJORITY_HEARD(9, 0), 0);
    assert_int_equal(MAJORITY_HEARD(0, 9, 5), 5);
    assert_int_equal(MAJORITY_HEARD(9, 0, 0), 0);
    assert_int_equal(MAJORITY_HEARD(9, 9, 2, 4), 4);
    assert_int_equal(MAJORITY_HEARD(3, 9, 0, 8, 7), 7);
    assert_int_equal(master_majority_heard_ns(NULL, 0), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_master_that_can_serve_stays_although_others_are_better),
        cmocka_unit_test(a_master_that_only_a_third_server_hears_stays),
        cmocka_unit_test(the_word_of_a_master_counts_more_than_that_of_a_third_server),
        cmocka_unit_test(a_server_with_an_old_catalog_speaks_only_for_the_former_master),
        cmocka_unit_test(the_best_server_that_can_serve_follows_a_master_that_nobody_hears),
        cmocka_unit_test(the_newest_catalog_names_the_master),
        cmocka_unit_test(half_of_the_servers_are_no_majority),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
