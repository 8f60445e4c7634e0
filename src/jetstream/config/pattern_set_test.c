#include "jetstream/config/pattern_set.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "proto/subject.h"

/* All subjects of up to three tokens over a small alphabet, compared pair by pair. */
static void a_set_says_what_the_comparison_of_two_says(void **state) {
    (void)state;
    static const char *const tokens[] = {"a", "b", "*", ">"};
    enum { TOKENS = 4, PATTERNS = TOKENS + TOKENS * TOKENS + TOKENS * TOKENS * TOKENS };
    Arena *arena = arena_new();
    Slice patterns[PATTERNS];
    size_t count = 0;

    for (size_t n = 0; n < PATTERNS; n++) {
        char text[16] = "";
        size_t digits = n < TOKENS ? 1 : n < TOKENS + TOKENS * TOKENS ? 2 : 3, rest = n, at = 0;
        for (size_t i = 0; i < digits; i++, rest /= TOKENS)
            at += (size_t)snprintf(text + at, sizeof text - at, "%s%s", i ? "." : "",
                                   tokens[rest % TOKENS]);
        if (subject_is_valid(slice_of_text(text)))
            patterns[count++] = arena_copy(arena, slice_of_text(text));
    }
    assert_true(count > 20);
    for (size_t i = 0; i < count; i++) {
        PatternSet set;
        pattern_set_init(&set, arena);
        pattern_set_add(&set, patterns[i]);
        for (size_t k = 0; k < count; k++) {
            Slice a = patterns[i], b = patterns[k];
            if (pattern_set_has(&set, b, PATTERN_OVERLAPS) != subject_overlaps(a, b) ||
                pattern_set_has(&set, b, PATTERN_COVERED) != subject_is_subset(b, a) ||
                pattern_set_has(&set, b, PATTERN_COVERS) != subject_is_subset(a, b) ||
                patterns_clash((Slice[]){a, b}, 2, false, arena) != subject_overlaps(a, b) ||
                patterns_clash((Slice[]){a, b}, 2, true, arena) !=
                    (subject_is_subset(a, b) || subject_is_subset(b, a)))
                fail_msg("%.*s and %.*s", SLICE_ARG(a), SLICE_ARG(b));
        }
        pattern_set_done(&set);
    }
    arena_free(arena);
}

static void each_pattern_of_a_set_counts(void **state) {
    (void)state;
    Arena *arena = arena_new();
    PatternSet set;

    pattern_set_init(&set, arena);
    assert_false(pattern_set_has(&set, LIT(">"), PATTERN_OVERLAPS));
    pattern_set_add(&set, LIT("a.b"));
    pattern_set_add(&set, LIT("a.*.c"));
    pattern_set_add(&set, LIT("d.>"));
    assert_true(pattern_set_has(&set, LIT("a.b.*"), PATTERN_OVERLAPS));
    assert_false(pattern_set_has(&set, LIT("a.b.*"), PATTERN_COVERED));
    assert_true(pattern_set_has(&set, LIT("d.e"), PATTERN_COVERED));
    assert_true(pattern_set_has(&set, LIT("a.>"), PATTERN_COVERS));
    assert_false(pattern_set_has(&set, LIT("b.>"), PATTERN_OVERLAPS));
    pattern_set_done(&set);
    arena_free(arena);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_set_says_what_the_comparison_of_two_says),
        cmocka_unit_test(each_pattern_of_a_set_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
