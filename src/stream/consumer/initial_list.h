/* InitialList: the last message of each of very many subjects, listed in steps before a
 * last_per_subject consumer is made. The consumer begins as of the moment the list began: later
 * messages follow the list, and those that go meanwhile are struck from it. */
#pragma once

#include "stream/consumer/consumer.h"

/* NULL: the consumer lists by subject when it is made, which is quick or much cheaper in all. The
 * lists of a set take their steps one after the other; consumer_set_run_drafts follows each.
 * config outlives the list. */
InitialList *initial_list_begin(ConsumerSet *set, const ConsumerConfig *config);
/* NULL-safe. */
void initial_list_free(InitialList *list);

bool initial_list_is_whole(const InitialList *list);
/* The list is whole. The caller owns the result, and *out_upto is where the stream ended. */
Initial *initial_list_take(InitialList *list, uint64_t *out_upto);

void initial_lists_on_removed(ConsumerSet *set, uint64_t seq);
void initial_lists_on_purged_all(ConsumerSet *set);
