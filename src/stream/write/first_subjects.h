/* FirstSubjects: of many subjects, given in any order, those that come first. Holds twice as many
 * as are wanted at most, however many there are. */
#pragma once

#include "base/arena.h"
#include "stream/message/stream_read.h"

typedef struct FirstSubjects {
    size_t max; /* so many are wanted; not 0 */
    SubjectState *at;
    size_t len, cap;
    Arena *texts;
    Slice last; /* none behind it is wanted; ptr NULL: not known */
} FirstSubjects;

void first_subjects_init(FirstSubjects *subjects, size_t max);
void first_subjects_done(FirstSubjects *subjects);

/* Copies. */
void first_subjects_add(FirstSubjects *subjects, const SubjectState *subject);
/* When all were added: at has the first ones in order, len says how many. */
void first_subjects_sort(FirstSubjects *subjects);
