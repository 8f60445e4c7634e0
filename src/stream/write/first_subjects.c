#include "stream/write/first_subjects.h"

#include "base/mem.h"
#include "base/sort.h"

static int by_subject(const void *a, const void *b) {
    const SubjectState *x = a, *y = b;
    return slice_compare(x->subject, y->subject);
}

void first_subjects_init(FirstSubjects *subjects, size_t max) {
    *subjects = (FirstSubjects){.max = max, .texts = arena_new()};
}

void first_subjects_done(FirstSubjects *subjects) {
    mem_free(subjects->at);
    arena_free(subjects->texts);
}

void first_subjects_sort(FirstSubjects *subjects) {
    sort_vec(subjects, by_subject);
    if (subjects->len > subjects->max)
        subjects->len = subjects->max;
}

/* Those behind the first ones go, with their texts. */
static void drop_others(FirstSubjects *subjects) {
    Arena *texts = arena_new();

    first_subjects_sort(subjects);
    for (size_t i = 0; i < subjects->len; i++)
        subjects->at[i].subject = arena_copy(texts, subjects->at[i].subject);
    arena_free(subjects->texts);
    subjects->texts = texts;
    subjects->last = subjects->at[subjects->len - 1].subject;
}

void first_subjects_add(FirstSubjects *subjects, const SubjectState *subject) {
    if (subjects->last.ptr && slice_compare(subject->subject, subjects->last) > 0)
        return;
    if (subjects->len == subjects->cap) {
        subjects->cap = subjects->cap ? subjects->cap * 2 : 64;
        subjects->at = mem_realloc(subjects->at, subjects->cap * sizeof *subjects->at);
    }
    subjects->at[subjects->len] = *subject;
    subjects->at[subjects->len++].subject = arena_copy(subjects->texts, subject->subject);
    if (subjects->len / 2 >= subjects->max)
        drop_others(subjects);
}
