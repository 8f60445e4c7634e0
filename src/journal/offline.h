/* A group is offline if damage has left its state uncertain, and it has no other replica. Nothing
 * of that state reaches the disk or another server: the journal refuses its entries with ERR_DENIED
 * and its members stay. Checkpoints repeat its earlier state (kept_state.h), and the log keeps all
 * segments. So the next start has everything again if the damaged file is put back.
 *
 * On the group's home, or in recovery. */
#pragma once

#include "base/map.h"
#include "journal/journal.h"

/* Does nothing in a store without a usable checkpoint, which keeps its log
 * anyway and could not save an accepted loss. */
void journal_take_offline(Journal *journal, JournalGroup *group);
/* OFFLINE_INDEX_UNREADABLE, with any number of replicas. If there is another voter, this replica
 * gives up the entry that it is applying, and asks for a whole snapshot. */
void journal_stop_unreadable(Journal *journal, JournalGroup *group);
/* Checkpoints save the uncertain state from now on. The group stays offline. */
void journal_accept_loss(JournalGroup *group);
/* A checkpoint has that state, or other replicas replace it. Harmless for any other group. */
void journal_end_offline(Journal *journal, JournalGroup *group);

/* Group id -> JournalGroup, of this worker. */
const Map64 *journal_offline_groups(const Journal *journal);
