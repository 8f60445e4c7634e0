/* SubjectTable: finds the position of a subject in a list that does not change. It takes an eighth
 * of a Map's memory and never grows, which makes it several times quicker to fill. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"

typedef struct SubjectTable {
    const Slice *subjects; /* borrowed */
    uint32_t *slots; /* within mask a position plus one, above it bits of the hash; 0 = free */
    uint32_t mask;
} SubjectTable;

/* The table is empty, and has room for all count subjects. */
void subject_table_init(SubjectTable *table, const Slice *subjects, size_t count);
void subject_table_done(SubjectTable *table);

/* Adds the subject at position and returns position. If the table has an equal subject already, it
 * returns the position of that one. */
size_t subject_table_add(SubjectTable *table, size_t position);
/* SIZE_MAX: the table has no such subject. */
size_t subject_table_find(const SubjectTable *table, Slice subject);
