/* PriorityGroups: the priority groups of a consumer in one block, with a table of their names. */
#pragma once

#include "io/atomic_count.h"
#include "stream/config/consumer_config.h"
#include "stream/index/subject_table.h"

typedef struct PriorityGroups {
    SubjectTable table; /* of names */
    uint64_t hash;      /* of all names, in their order */
    AtomicCount refs;   /* of options */
    uint32_t count;
    Slice names[]; /* then their text */
} PriorityGroups;

/* A reference to config->indexed_groups, or else to new ones. NULL when there are none. */
PriorityGroups *priority_groups_take(const ConsumerConfig *config);
/* NULL-safe. */
void priority_groups_unref(PriorityGroups *groups);
/* Either may be NULL. */
bool priority_groups_equal(const PriorityGroups *a, const PriorityGroups *b);
