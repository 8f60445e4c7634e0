/* Erasing: a group asks that no file of the store holds some of its dead records any more. The
 * cleaner sees to it (clean_erase.c). Recovery asks again when it applies the entry again, and
 * checkpoints keep what was asked for before. */
#pragma once

#include "journal/journal.h"
#include "store/log/log_traces.h"

/* On home, or in recovery: erases the record at place, which the group drops, and its copies. */
void journal_erase(JournalGroup *group, LogPosition place, LogTrace what);

/* Some erasure is not done yet. Any thread. */
bool journal_store_is_erasing(const JournalStore *store);

/* On all[0], before a backup begins. False: ask again soon, for ten seconds at most. The log then
 * leaves its head, so that the backup has all segments that the pending erasures will give up. */
bool journal_prepare_backup(JournalStore *store);

/* On a follower in a snapshot transfer: erases the entries that the snapshot replaces before they
 * were applied.
 */
void journal_erase_unapplied(JournalGroup *group);
