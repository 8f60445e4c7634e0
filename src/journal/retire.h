/* A retired group is no part of the store any more, and its data stays readable until
 * journal_remove_group. A new group may take its id. The journal refuses what it appends.
 *
 * No checkpoint is made meanwhile. So after a crash the log still has the group, and the entry that
 * has ended it. On the group's home, or in recovery. */
#pragma once

#include "journal/journal.h"

void journal_retire_group(Journal *journal, JournalGroup *group);
/* Applies the rest of a retired group's log, whether it is known to be committed or not. False:
 * call again later. */
bool journal_apply_rest(JournalGroup *group);

/* For the decision whether a group's data may be the last copy. */

/* It is unreplicated, or the end of its log names no other member. */
bool journal_is_only_replica(const JournalGroup *group);
/* It has, or may have, committed entries that its leader lacks. */
bool journal_may_be_ahead(const JournalGroup *group);
/* The time of the last publish that the start has found in a replica's log; 0: none. */
int64_t journal_recovered_ns(const JournalGroup *group);
