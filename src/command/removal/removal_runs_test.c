#include "command/removal/removal_runs.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "io/clock.h"

static int64_t at_second(size_t second) {
    return (int64_t)(1000 + second) * NS_PER_S;
}

/* Each character of the story is a second. A small letter writes that key, and a capital deletes
 * it. '*' is a purge, '+' a part of one, '!' the stream's deletion, and '.' nothing. */
static RemovalRuns runs_of(const char *story) {
    RemovalRuns runs = {0};

    for (size_t i = strlen(story); i-- > 0;) {
        const char c = story[i], key = (char)(c | ' ');
        Effect effect = {c >= 'a' ? EFFECT_WRITE : EFFECT_DELETE, at_second(i),
                         slice_from(&key, 1)};
        if (c == '*' || c == '+' || c == '!')
            effect = (Effect){c == '!' ? EFFECT_DELETION : EFFECT_PURGE, effect.time_ns,
                              .may_be_part = c == '+'};
        if (c != '.')
            removal_runs_add(&runs, &effect);
    }
    removal_runs_reach(&runs, INT64_MIN);
    removal_runs_done(&runs);
    return runs;
}

#define MINUTE "............................................................"

/* The latest removal begins between the two parts. */
static RemovalRuns begins(const char *before, const char *removal) {
    char story[512];

    (void)snprintf(story, sizeof story, "%s%s", before, removal);
    const RemovalRuns runs = runs_of(story);
    assert_true(runs.has_latest);
    assert_int_equal(runs.latest.first_ns, at_second(strlen(before)));
    return runs;
}

static void writes_alone_are_no_removal(void **state) {
    assert_false(runs_of("abcabc").has_latest);
}

static void a_run_of_deletes_goes_on_over_other_writes(void **state) {
    const RemovalRuns runs = begins("abc", "AxxxxBxyxC.xx");

    assert_int_equal(runs.latest.deletes, 3);
    assert_int_equal(runs.latest.sample.count, 3);
    assert_string_equal(runs.latest.sample.names[0], "a");
    assert_int_equal(runs.other_count, 0);
}

static void a_pause_or_a_write_of_the_deleted_keys_ends_a_run(void **state) {
    assert_int_equal(begins("abcA" MINUTE, "BC").others[0].deletes, 1);
    assert_int_equal(begins("abcdABCDab", "AB").others[0].deletes, 4);
    begins("aAbBcCd", "D");
}

static void a_deletion_takes_only_the_deletes_right_before_it(void **state) {
    assert_true(begins("abc", "ABC!").latest.is_deletion);
    begins("abc", "*!");
    begins("abcdef", "ABCDxEyF!");
    begins("abAxyz", "XY!");
    assert_int_equal(begins("abcABCx", "!").others[0].deletes, 3);
    assert_true(begins("ab!", "!").others[0].is_deletion);
}

static void the_parts_of_a_purge_are_one_removal(void **state) {
    assert_int_equal(begins("abc", "+xxx+xx+x").latest.purges, 1);
    begins("abc+x..........", "+");
    assert_int_equal(begins("ab*c", "*").others[0].purges, 1);
}

static void the_largest_earlier_removals_are_kept(void **state) {
    const RemovalRuns runs = begins("a*abcABCaAbBcCdDeEabABf", "F");

    assert_int_equal(runs.other_count, OTHER_REMOVALS_MAX);
    assert_int_equal(runs.others[0].deletes, 2);
    assert_int_equal(runs.others[2].deletes, 3);
    assert_int_equal(runs.others[3].purges, 1);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(writes_alone_are_no_removal),
        cmocka_unit_test(a_run_of_deletes_goes_on_over_other_writes),
        cmocka_unit_test(a_pause_or_a_write_of_the_deleted_keys_ends_a_run),
        cmocka_unit_test(a_deletion_takes_only_the_deletes_right_before_it),
        cmocka_unit_test(the_parts_of_a_purge_are_one_removal),
        cmocka_unit_test(the_largest_earlier_removals_are_kept),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
