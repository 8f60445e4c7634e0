#include "stream/index/prefix_filter.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/hash.h"

static bool may_match(const PrefixFilter *filter, const char *literal) {
    return prefix_filter_may_match(filter, LIT("A"), slice_of_text(literal));
}

static void a_subject_matches_all_that_it_covers_until_it_is_removed(void **state) {
    static const char *const pairs[][2] = {
        {"a", "a"},       {"a.b", "a.b"}, {"a.*", "a.b"},   {"a.*.c", "a.b.c"}, {"a.>", "a.b.c"},
        {"*.b", "any.b"}, {">", "a.b"},   {"a*.b", "a*.b"}, {"a.a.>", "a.a.a"},
    };
    PrefixFilter *filter = prefix_filter_new();
    (void)state;

    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        const Slice subject = slice_of_text(pairs[i][0]);
        prefix_filter_add(filter, LIT("A"), &subject, 1);
        assert_true(may_match(filter, pairs[i][1]));
        prefix_filter_remove(filter, LIT("A"), &subject, 1);
        assert_false(may_match(filter, pairs[i][1]));
    }
    prefix_filter_free(filter);
}

static void a_prefix_stays_while_a_subject_has_it_and_matches_no_other(void **state) {
    PrefixFilter *filter = prefix_filter_new();
    (void)state;

    prefix_filter_add(filter, LIT("A"), &LIT("a.b.*.x"), 1);
    prefix_filter_add(filter, LIT("A"), &LIT("a.b.*.y"), 1);
    prefix_filter_remove(filter, LIT("A"), &LIT("a.b.*.x"), 1);
    assert_true(may_match(filter, "a.b.c.y"));
    assert_false(may_match(filter, "a"));
    assert_false(may_match(filter, "a.c.c.y"));
    assert_false(may_match(filter, "b.a.c.y"));
    assert_false(prefix_filter_may_match(filter, LIT("B"), LIT("a.b.c.y")));
    prefix_filter_free(filter);
}

static void a_very_long_list_counts_by_the_tokens_that_its_subjects_share(void **state) {
    enum { COUNT = 20000 };
    static char texts[COUNT][16];
    static Slice subjects[COUNT];
    PrefixFilter *filter = prefix_filter_new();
    (void)state;

    for (unsigned i = 0; i < COUNT; i++) {
        (void)snprintf(texts[i], sizeof texts[i], "a.b.c%u.*", i);
        subjects[i] = slice_of_text(texts[i]);
    }
    prefix_filter_add(filter, LIT("A"), subjects, COUNT);
    assert_true(may_match(filter, "a.b.c7.x"));
    assert_false(may_match(filter, "a.c.c7.x"));
    prefix_filter_remove(filter, LIT("A"), subjects, COUNT);
    assert_false(may_match(filter, "a.b.c7.x"));
    subjects[COUNT - 1] = LIT("a");
    prefix_filter_add(filter, LIT("A"), subjects, COUNT);
    assert_true(may_match(filter, "a") && may_match(filter, "a.b.c7.x"));
    assert_false(prefix_filter_may_match(filter, LIT("B"), LIT("a")));
    prefix_filter_free(filter);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_subject_matches_all_that_it_covers_until_it_is_removed),
        cmocka_unit_test(a_prefix_stays_while_a_subject_has_it_and_matches_no_other),
        cmocka_unit_test(a_very_long_list_counts_by_the_tokens_that_its_subjects_share),
    };
    hash_set_seed(1);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
