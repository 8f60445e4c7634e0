#include "jetstream/catalog/meta/founding.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define SERVER(name_, named_, ...)                                                                 \
    { .name = LIT(name_), .store = 1, .named = named_, __VA_ARGS__ }

static void one_server_founds_when_the_servers_of_the_routes_are_there(void **state) {
    const struct {
        FoundingServer own, others[2];
        size_t count;
        bool is_settled;
        FoundingStep want;
        size_t members;
    } cases[] = {
        {SERVER("a", 3), {SERVER("b", 3), SERVER("c", 3)}, 2, false, FOUNDING_FOUND, 3},
        {SERVER("b", 3), {SERVER("a", 3), SERVER("c", 3)}, 2, false, FOUNDING_WAIT, 0},
        {SERVER("a", 3), {SERVER("b", 3)}, 1, false, FOUNDING_WAIT, 0},
        {SERVER("a", 3), {SERVER("b", 3)}, 1, true, FOUNDING_WAIT, 0},
        {SERVER("a", 2), {SERVER("b", 3)}, 1, true, FOUNDING_WAIT, 0},
        {SERVER("b", 3, .has_streams = true), {SERVER("a", 3)}, 1, false, FOUNDING_WAIT, 0},
        {SERVER("b", 3, .has_streams = true), {SERVER("a", 3)}, 1, true, FOUNDING_FOUND, 1},
        {SERVER("a", 5), {SERVER("b", 5)}, 1, true, FOUNDING_WAIT, 0},
        {SERVER("a", 1), {SERVER("b", 2)}, 1, false, FOUNDING_FOUND, 2},
        {SERVER("a", 3), {SERVER("b", 3, .cluster = 7)}, 1, true, FOUNDING_WAIT, 0},
        {SERVER("b", 2, .has_streams = true), {SERVER("a", 2)}, 1, false, FOUNDING_FOUND, 1},
        {SERVER("a", 2), {SERVER("b", 2, .has_streams = true)}, 1, false, FOUNDING_WAIT, 0},
        {SERVER("a", 2, .has_streams = true),
         {SERVER("b", 2, .cluster = 7)},
         1,
         false,
         FOUNDING_WAIT,
         0},
        {SERVER("a", 2, .has_streams = true),
         {SERVER("b", 2, .has_streams = true)},
         1,
         false,
         FOUNDING_WAIT,
         0},
        {SERVER("a", 1), {{{0}}}, 0, true, FOUNDING_WAIT, 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        size_t members[3], count = 0;
        FoundingStep step = founding_decide(&cases[i].own, cases[i].others, cases[i].count,
                                            cases[i].is_settled, members, &count);
        if (step != cases[i].want || count != cases[i].members)
            fail_msg("case %zu: step %d with %zu members", i, step, count);
        if (step == FOUNDING_FOUND)
            assert_int_equal(members[0], cases[i].count);
    }
}

#define IN(cluster, others) .cluster_name = LIT(cluster), .other_clusters = others

static void empty_servers_wait_for_all_servers_of_all_clusters(void **state) {
    const struct {
        FoundingServer own, others[2];
        size_t count;
        FoundingStep want;
    } cases[] = {
        {SERVER("a", 2, IN("E", 1)), {SERVER("b", 2, IN("E", 1))}, 1, FOUNDING_WAIT},
        {SERVER("a", 2, IN("E", 0)), {SERVER("b", 2, IN("E", 1))}, 1, FOUNDING_WAIT},
        {SERVER("a", 1, IN("E", 1)), {SERVER("b", 2, IN("W", 1))}, 1, FOUNDING_WAIT},
        {SERVER("a", 2, IN("E", 1)), {SERVER("b", 1, IN("W", 1))}, 1, FOUNDING_WAIT},
        {SERVER("a", 1, IN("E", 1)), {SERVER("b", 1, IN("W", 2))}, 1, FOUNDING_WAIT},
        {SERVER("a", 1, IN("E", 1)),
         {SERVER("b", 2, IN("W", 1)), SERVER("c", 2, IN("W", 0))},
         2,
         FOUNDING_FOUND},
        {SERVER("h", 1, IN("H", 2)),
         {SERVER("a", 1, IN("E", 1)), SERVER("b", 1, IN("W", 1))},
         2,
         FOUNDING_FOUND},
        {SERVER("a", 1, IN("E", 2), .has_streams = true),
         {SERVER("b", 3, IN("W", 2))},
         1,
         FOUNDING_FOUND},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        size_t members[3], count = 0;
        if (founding_decide(&cases[i].own, cases[i].others, cases[i].count, true, members,
                            &count) != cases[i].want)
            fail_msg("case %zu", i);
    }
}

static void a_cluster_begins_with_the_promises_of_most_servers(void **state) {
    const struct {
        FoundingTally tally;
        FoundingFate want;
    } cases[] = {
        {{.founders = 3, .named = 3, .promised = 1}, FOUNDING_IS_OPEN},
        {{.founders = 3, .named = 3, .promised = 2}, FOUNDING_BEGINS},
        {{.founders = 3, .named = 5, .promised = 2}, FOUNDING_IS_OPEN},
        {{.founders = 3, .named = 1, .promised = 1}, FOUNDING_IS_OPEN},
        {{.founders = 2, .named = 5, .promised = 2}, FOUNDING_BEGINS},
        {{.founders = 3, .named = 3, .promised = 1, .has_begun = true}, FOUNDING_BEGINS},
        {{.founders = 3, .named = 3, .promised = 1, .has_other_begun = true}, FOUNDING_FAILS},
        {{.founders = 3, .named = 3, .promised = 1, .refused = 1}, FOUNDING_IS_OPEN},
        {{.founders = 3, .named = 5, .promised = 2, .refused = 1}, FOUNDING_FAILS},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        if (founding_judge(&cases[i].tally) != cases[i].want)
            fail_msg("case %zu", i);
}

static void of_two_sides_only_one_without_streams_yields(void **state) {
    const struct {
        FoundingSide a, b;
        FoundingOutcome for_a, for_b;
    } cases[] = {
        {{1, 2, false}, {0, 1, true}, FOUNDING_YIELDS, FOUNDING_IS_APART},
        {{1, 2, false}, {2, 1, false}, FOUNDING_STAYS, FOUNDING_YIELDS},
        {{1, 2, false}, {2, 2, false}, FOUNDING_YIELDS, FOUNDING_IS_APART},
        {{1, 2, true}, {0, 1, true}, FOUNDING_STAYS, FOUNDING_IS_APART},
        {{1, 3, true}, {2, 3, true}, FOUNDING_IS_APART, FOUNDING_IS_APART},
        {{0, 1, true}, {0, 1, true}, FOUNDING_IS_APART, FOUNDING_IS_APART},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        if (founding_compare(cases[i].a, cases[i].b) != cases[i].for_a ||
            founding_compare(cases[i].b, cases[i].a) != cases[i].for_b)
            fail_msg("case %zu", i);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_server_founds_when_the_servers_of_the_routes_are_there),
        cmocka_unit_test(empty_servers_wait_for_all_servers_of_all_clusters),
        cmocka_unit_test(a_cluster_begins_with_the_promises_of_most_servers),
        cmocka_unit_test(of_two_sides_only_one_without_streams_yields),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
