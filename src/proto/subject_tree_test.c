#include "proto/subject_tree.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/arena.h"
#include "base/rand.h"
#include "proto/subject.h"

enum { PATTERNS = 200 };

/* Some are not valid. */
static Slice random_pattern(Rand *rand, Arena *arena) {
    static const char *const tokens[] = {"a", "b", "ab", "*", "*", ">", "", "a*"};
    Buf text = {0};
    for (uint64_t i = 0, count = 1 + rand_below(rand, 4); i < count; i++)
        buf_printf(&text, "%s%s", i ? "." : "", tokens[rand_below(rand, 8)]);
    Slice pattern = arena_copy(arena, buf_slice(&text));
    buf_done(&text);
    return pattern;
}

static void expect(Positions found, const Slice *patterns, size_t count, Slice asked,
                   bool (*holds)(Slice asked, Slice pattern)) {
    size_t next = 0;
    for (size_t i = 0; i < count; i++)
        if (holds(asked, patterns[i]))
            assert_true(next < found.len && found.at[next++] == i);
    assert_int_equal(next, found.len);
    vec_done(&found);
}

static void the_tree_finds_what_comparing_each_finds(void **state) {
    Arena *arena = arena_new();
    Slice patterns[PATTERNS];
    SubjectTree tree = {0};
    Rand rand;
    rand_init(&rand, 1);
    for (size_t count = 0; count < PATTERNS; count++) {
        for (unsigned i = 0; i < 50; i++) {
            Slice asked = random_pattern(&rand, arena);
            expect(subject_tree_covering(&tree, asked), patterns, count, asked, subject_is_subset);
            expect(subject_tree_overlapping(&tree, asked), patterns, count, asked,
                   subject_overlaps);
            size_t end = rand_below(&rand, count + 1);
            bool overlaps = false, matches = false;
            for (size_t k = 0; k < count; k++) {
                overlaps |= subject_overlaps(asked, patterns[k]);
                matches |= k < end && subject_matches(patterns[k], asked);
            }
            assert_int_equal(subject_tree_overlaps(&tree, asked), overlaps);
            assert_int_equal(subject_tree_matches(&tree, end, asked), matches);
        }
        patterns[count] = random_pattern(&rand, arena);
        subject_tree_add(&tree, patterns[count], count);
    }
    subject_tree_done(&tree);
    arena_free(arena);
}

/* Among so many tokens some share the 32 bits of a hash. */
static void tokens_with_equal_hashes_stay_apart(void **state) {
    enum { TOKENS = 300000, TEXT_BYTES = 12 };
    char (*texts)[TEXT_BYTES] = mem_alloc((size_t)TOKENS * TEXT_BYTES);
    SubjectTree tree = {0};
    for (unsigned i = 0; i < TOKENS; i++) {
        (void)snprintf(texts[i], TEXT_BYTES, "a.%u.*", i);
        subject_tree_add(&tree, slice_of_text(texts[i]), i);
    }
    for (unsigned i = 0; i < TOKENS; i++) {
        Positions found = subject_tree_covering(&tree, slice_of_text(texts[i]));
        assert_true(found.len == 1 && found.at[0] == i);
        vec_done(&found);
    }
    subject_tree_done(&tree);
    mem_free(texts);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_tree_finds_what_comparing_each_finds),
        cmocka_unit_test(tokens_with_equal_hashes_stay_apart),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
