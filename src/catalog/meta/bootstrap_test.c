#include "catalog/meta/bootstrap.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define SERVER(name_, named_, ...) {.name = LIT(name_), .store = 1, .named = named_, __VA_ARGS__}

static void one_server_bootstraps_when_the_servers_of_the_routes_are_there(void **state) {
    const struct {
        BootstrapServer own, others[2];
        size_t count;
        bool is_settled;
        BootstrapStep want;
        size_t members;
    } cases[] = {
        {SERVER("a", 3), {SERVER("b", 3), SERVER("c", 3)}, 2, false, BOOTSTRAP_START, 3},
        {SERVER("b", 3), {SERVER("a", 3), SERVER("c", 3)}, 2, false, BOOTSTRAP_WAIT, 0},
        {SERVER("a", 3), {SERVER("b", 3)}, 1, false, BOOTSTRAP_WAIT, 0},
        {SERVER("a", 3), {SERVER("b", 3)}, 1, true, BOOTSTRAP_WAIT, 0},
        {SERVER("a", 2), {SERVER("b", 3)}, 1, true, BOOTSTRAP_WAIT, 0},
        {SERVER("b", 3, .has_streams = true), {SERVER("a", 3)}, 1, false, BOOTSTRAP_WAIT, 0},
        {SERVER("b", 3, .has_streams = true), {SERVER("a", 3)}, 1, true, BOOTSTRAP_START, 1},
        {SERVER("a", 5), {SERVER("b", 5)}, 1, true, BOOTSTRAP_WAIT, 0},
        {SERVER("a", 1), {SERVER("b", 2)}, 1, false, BOOTSTRAP_START, 2},
        {SERVER("a", 3), {SERVER("b", 3, .cluster = 7)}, 1, true, BOOTSTRAP_WAIT, 0},
        {SERVER("b", 2, .has_streams = true), {SERVER("a", 2)}, 1, false, BOOTSTRAP_START, 1},
        {SERVER("a", 2), {SERVER("b", 2, .has_streams = true)}, 1, false, BOOTSTRAP_WAIT, 0},
        {SERVER("a", 2, .has_streams = true),
         {SERVER("b", 2, .cluster = 7)},
         1,
         false,
         BOOTSTRAP_WAIT,
         0},
        {SERVER("a", 2, .has_streams = true),
         {SERVER("b", 2, .has_streams = true)},
         1,
         false,
         BOOTSTRAP_WAIT,
         0},
        {SERVER("a", 1), {{{0}}}, 0, true, BOOTSTRAP_WAIT, 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        size_t members[3], count = 0;
        BootstrapStep step = bootstrap_decide(&cases[i].own, cases[i].others, cases[i].count,
                                              cases[i].is_settled, members, &count);
        if (step != cases[i].want || count != cases[i].members)
            fail_msg("case %zu: step %d with %zu members", i, step, count);
        if (step == BOOTSTRAP_START)
            assert_int_equal(members[0], cases[i].count);
    }
}

#define IN(cluster, others) .cluster_name = LIT(cluster), .other_clusters = others

static void empty_servers_wait_for_all_servers_of_all_clusters(void **state) {
    const struct {
        BootstrapServer own, others[2];
        size_t count;
        BootstrapStep want;
    } cases[] = {
        {SERVER("a", 2, IN("E", 1)), {SERVER("b", 2, IN("E", 1))}, 1, BOOTSTRAP_WAIT},
        {SERVER("a", 2, IN("E", 0)), {SERVER("b", 2, IN("E", 1))}, 1, BOOTSTRAP_WAIT},
        {SERVER("a", 1, IN("E", 1)), {SERVER("b", 2, IN("W", 1))}, 1, BOOTSTRAP_WAIT},
        {SERVER("a", 2, IN("E", 1)), {SERVER("b", 1, IN("W", 1))}, 1, BOOTSTRAP_WAIT},
        {SERVER("a", 1, IN("E", 1)), {SERVER("b", 1, IN("W", 2))}, 1, BOOTSTRAP_WAIT},
        {SERVER("a", 1, IN("E", 1)),
         {SERVER("b", 2, IN("W", 1)), SERVER("c", 2, IN("W", 0))},
         2,
         BOOTSTRAP_START},
        {SERVER("h", 1, IN("H", 2)),
         {SERVER("a", 1, IN("E", 1)), SERVER("b", 1, IN("W", 1))},
         2,
         BOOTSTRAP_START},
        {SERVER("a", 1, IN("E", 2), .has_streams = true),
         {SERVER("b", 3, IN("W", 2))},
         1,
         BOOTSTRAP_START},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        size_t members[3], count = 0;
        if (bootstrap_decide(&cases[i].own, cases[i].others, cases[i].count, true, members,
                             &count) != cases[i].want)
            fail_msg("case %zu", i);
    }
}

static void a_cluster_begins_with_the_promises_of_most_servers(void **state) {
    const struct {
        BootstrapTally tally;
        BootstrapFate want;
    } cases[] = {
        {{.founders = 3, .named = 3, .promised = 1}, BOOTSTRAP_IS_OPEN},
        {{.founders = 3, .named = 3, .promised = 2}, BOOTSTRAP_BEGINS},
        {{.founders = 3, .named = 5, .promised = 2}, BOOTSTRAP_IS_OPEN},
        {{.founders = 3, .named = 1, .promised = 1}, BOOTSTRAP_IS_OPEN},
        {{.founders = 2, .named = 5, .promised = 2}, BOOTSTRAP_BEGINS},
        {{.founders = 3, .named = 3, .promised = 1, .has_begun = true}, BOOTSTRAP_BEGINS},
        {{.founders = 3, .named = 3, .promised = 1, .has_other_begun = true}, BOOTSTRAP_FAILS},
        {{.founders = 3, .named = 3, .promised = 1, .refused = 1}, BOOTSTRAP_IS_OPEN},
        {{.founders = 3, .named = 5, .promised = 2, .refused = 1}, BOOTSTRAP_FAILS},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        if (bootstrap_judge(&cases[i].tally) != cases[i].want)
            fail_msg("case %zu", i);
}

static void of_two_sides_only_one_without_streams_yields(void **state) {
    const struct {
        BootstrapSide a, b;
        BootstrapOutcome for_a, for_b;
    } cases[] = {
        {{1, 2, false}, {0, 1, true}, BOOTSTRAP_YIELDS, BOOTSTRAP_IS_APART},
        {{1, 2, false}, {2, 1, false}, BOOTSTRAP_STAYS, BOOTSTRAP_YIELDS},
        {{1, 2, false}, {2, 2, false}, BOOTSTRAP_YIELDS, BOOTSTRAP_IS_APART},
        {{1, 2, true}, {0, 1, true}, BOOTSTRAP_STAYS, BOOTSTRAP_IS_APART},
        {{1, 3, true}, {2, 3, true}, BOOTSTRAP_IS_APART, BOOTSTRAP_IS_APART},
        {{0, 1, true}, {0, 1, true}, BOOTSTRAP_IS_APART, BOOTSTRAP_IS_APART},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        if (bootstrap_compare(cases[i].a, cases[i].b) != cases[i].for_a ||
            bootstrap_compare(cases[i].b, cases[i].a) != cases[i].for_b)
            fail_msg("case %zu", i);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_server_bootstraps_when_the_servers_of_the_routes_are_there),
        cmocka_unit_test(empty_servers_wait_for_all_servers_of_all_clusters),
        cmocka_unit_test(a_cluster_begins_with_the_promises_of_most_servers),
        cmocka_unit_test(of_two_sides_only_one_without_streams_yields),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
