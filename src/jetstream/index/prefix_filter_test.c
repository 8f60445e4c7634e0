#include "jetstream/index/prefix_filter.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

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
        prefix_filter_add(filter, LIT("A"), slice_of_text(pairs[i][0]));
        assert_true(may_match(filter, pairs[i][1]));
        prefix_filter_remove(filter, LIT("A"), slice_of_text(pairs[i][0]));
        assert_false(may_match(filter, pairs[i][1]));
    }
    prefix_filter_free(filter);
}

static void a_prefix_stays_while_a_subject_has_it_and_matches_no_other(void **state) {
    PrefixFilter *filter = prefix_filter_new();
    (void)state;

    prefix_filter_add(filter, LIT("A"), LIT("a.b.*.x"));
    prefix_filter_add(filter, LIT("A"), LIT("a.b.*.y"));
    prefix_filter_remove(filter, LIT("A"), LIT("a.b.*.x"));
    assert_true(may_match(filter, "a.b.c.y"));
    assert_false(may_match(filter, "a"));
    assert_false(may_match(filter, "a.c.c.y"));
    assert_false(may_match(filter, "b.a.c.y"));
    assert_false(prefix_filter_may_match(filter, LIT("B"), LIT("a.b.c.y")));
    prefix_filter_free(filter);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_subject_matches_all_that_it_covers_until_it_is_removed),
        cmocka_unit_test(a_prefix_stays_while_a_subject_has_it_and_matches_no_other),
    };
    hash_set_seed(1);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
