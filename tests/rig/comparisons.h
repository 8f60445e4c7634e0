/* For tests that count how often a subject is compared with another one, or with the index. */
#pragma once

#include "proto/subject.h"
#include "rig/wrap.h"
#include "stream/index/subject_index.h"

static uint64_t comparisons;

WRAP(bool, subject_matches, Slice pattern, Slice subject) {
    comparisons++;
    return __real_subject_matches(pattern, subject);
}

WRAP(bool, subject_overlaps, Slice a, Slice b) {
    comparisons++;
    return __real_subject_overlaps(a, b);
}

WRAP(bool, subject_is_subset, Slice inner, Slice outer) {
    comparisons++;
    return __real_subject_is_subset(inner, outer);
}

WRAP(SubjectId, subject_index_find, SubjectIndex *index, Slice subject) {
    comparisons++;
    return __real_subject_index_find(index, subject);
}
