#include "stream/write/first_subjects.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

enum { SUBJECTS = 1000 };

/* Each number below SUBJECTS once, in an order that the factor makes. */
static void add_all(FirstSubjects *subjects, unsigned factor) {
    for (unsigned i = 0; i < SUBJECTS; i++) {
        char text[32];
        unsigned number = i * factor % SUBJECTS;
        (void)snprintf(text, sizeof text, "s.%04u", number);
        first_subjects_add(subjects,
                           &(SubjectState){.subject = slice_of_text(text), .count = number + 1});
        assert_true(subjects->len < 2 * subjects->max);
    }
    first_subjects_sort(subjects);
}

static void the_first_ones_are_kept_in_order(void **state) {
    (void)state;
    static const unsigned factors[] = {1, SUBJECTS - 1, 377}; /* up, down, mixed */
    static const size_t wanted[] = {1, 7, 499, SUBJECTS, 2 * SUBJECTS};

    for (size_t f = 0; f < sizeof factors / sizeof factors[0]; f++)
        for (size_t w = 0; w < sizeof wanted / sizeof wanted[0]; w++) {
            FirstSubjects subjects;
            first_subjects_init(&subjects, wanted[w]);
            add_all(&subjects, factors[f]);
            assert_int_equal(subjects.len, wanted[w] < SUBJECTS ? wanted[w] : SUBJECTS);
            for (size_t i = 0; i < subjects.len; i++) {
                char text[32];
                (void)snprintf(text, sizeof text, "s.%04zu", i);
                assert_true(slice_equal(subjects.at[i].subject, slice_of_text(text)));
                assert_int_equal(subjects.at[i].count, i + 1);
            }
            first_subjects_done(&subjects);
        }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_ones_are_kept_in_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
