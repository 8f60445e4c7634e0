/* PriorityGroups: the priority groups of a consumer in one block, with a table of their names. */
#pragma once

#include "jetstream/config/consumer_config.h"
#include "jetstream/index/subject_table.h"

typedef struct PriorityGroups {
    SubjectTable table; /* of names */
    uint64_t hash;      /* of all names, in their order */
    uint32_t count;
    uint32_t refs; /* of configs and options, all on one thread */
    Slice names[]; /* then their text */
} PriorityGroups;

/* NULL when there are none. It shares config->indexed_groups if there is that. */
PriorityGroups *priority_groups_new(const ConsumerConfig *config);
/* NULL-safe. */
void priority_groups_unref(PriorityGroups *groups);
/* Either may be NULL. */
bool priority_groups_equal(const PriorityGroups *a, const PriorityGroups *b);
