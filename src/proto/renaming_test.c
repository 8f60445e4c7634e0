#include "proto/renaming.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "proto/subject.h"

static void assert_text(Slice have, const char *want) {
    assert_int_equal(have.len, strlen(want));
    assert_memory_equal(have.ptr, want, have.len);
}

static void a_subject_is_renamed_both_ways(void **state) {
    static const struct {
        const char *remote, *local, *pattern, *there, *here;
    } cases[] = {
        {"a", "b.c", "b.c", "a", "b.c"},
        {"a.>", "a.>", "a.>", "a.1.2", "a.1.2"},
        {">", "p.>", "p.>", "a.*", "p.a.*"},
        {"a.*.x", "*.x", "*.x", "a.1.x", "1.x"},
        {"a.*.x", "b.*", "b.*", "a.1.x", "b.1"},
        {"$1.*", "b.*", "b.*", "$1.x", "b.x"},
        {"*.*.*", "$2.$3.$1", "*.*.*", "1.2.3", "2.3.1"},
        {"$JS.*.*.>", "b.{{ wildcard(2) }}.$1.>", "b.*.*.>", "$JS.*.2.>", "b.2.*.>"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Renaming *renaming;
        Buf room = {0};
        assert_int_equal(renaming_new(slice_of_text(cases[i].remote), slice_of_text(cases[i].local),
                                      NULL, &renaming),
                         OK);
        assert_text(renaming_local_pattern(renaming), cases[i].pattern);
        assert_text(renaming_to_local(renaming, slice_of_text(cases[i].there), &room),
                    cases[i].here);
        assert_text(renaming_to_remote(renaming, slice_of_text(cases[i].here), &room),
                    cases[i].there);
        renaming_free(renaming);
        buf_done(&room);
    }
}

static void names_without_a_way_back_are_refused(void **state) {
    static const char *const cases[][2] = {
        {"a.*", "b"},
        {"a.>", "b.*"},
        {"a.*", "b.$2"},
        {"*.*", "$1.$1"},
        {"*", "{{random(3)}}.*"},
        {"a.*", "$1.$1"},
        {"a.*.$1", "b.*"},
        {"a.*.$0", "b.*"},
        {"a.*.$-1", "*"},
        {"$2.*.*", "$2.$1"},
        {"a.*.{{wildcard(1)}}", "b.*"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Renaming *renaming;
        assert_int_equal(
            renaming_new(slice_of_text(cases[i][0]), slice_of_text(cases[i][1]), NULL, &renaming),
            ERR_SYNTAX);
    }
}

static void an_overlap_covers_just_what_both_patterns_do(void **state) {
    static const Slice all[] = {LIT(">"),     LIT("*"),      LIT("a"),     LIT("a.>"),
                                LIT("*.>"),   LIT("*.b"),    LIT("a.*"),   LIT("a.b"),
                                LIT("b.b"),   LIT("*.*.c"),  LIT("*.b.>"), LIT("a.b.c"),
                                LIT("a.a.c"), LIT("a.b.c.d")};
    enum { COUNT = sizeof all / sizeof all[0] };
    for (size_t i = 0; i < COUNT * COUNT; i++) {
        Slice a = all[i / COUNT], b = all[i % COUNT];
        Buf both = {0};
        if (!subject_overlaps(a, b))
            continue;
        subject_write_overlap(&both, a, b);
        for (size_t k = 0; k < COUNT; k++)
            assert_int_equal(subject_is_subset(all[k], buf_slice(&both)),
                             subject_is_subset(all[k], a) && subject_is_subset(all[k], b));
        buf_done(&both);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_subject_is_renamed_both_ways),
        cmocka_unit_test(names_without_a_way_back_are_refused),
        cmocka_unit_test(an_overlap_covers_just_what_both_patterns_do),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
