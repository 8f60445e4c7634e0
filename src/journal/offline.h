/* A group is offline if damage has left its state uncertain, and it has no other replica. Nothing
 * of that state reaches the disk or another server: the journal refuses its entries with ERR_DENIED
 * and its members stay. Checkpoints repeat its earlier state (kept_state.h), and the log keeps all
 * segments. So the next start has everything again if the damaged file is put back.
 *
 * On the group's home, or in recovery. */
#pragma once

#include "base/map.h"
#include "journal/journal.h"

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

/* The time of the start, if that found a hole after the group's last entry: further entries may be
 * lost without a trace. Otherwise 0. */
int64_t journal_open_end_ns(const Journal *journal, const JournalGroup *group);

/* As journal_note_index_file_lost, if the group lacks only so many markers of expired messages. It
 * stays online, and its replay follows the outcome notes, since a write may have expected one. */
void journal_note_markers_lost(Journal *journal, JournalGroup *group, uint64_t count);
/* That count, of this start; or 0. */
uint64_t journal_lost_markers(const Journal *journal, const JournalGroup *group);

/* ---- the catalog ----
 * A store that has lost a part of its only catalog cannot tell whose records it holds. It makes no
 * checkpoint and keeps all segments until the loss is accepted. */

typedef enum CatalogLoss {
    CATALOG_WHOLE,
    CATALOG_LACKS_CREATION,
    CATALOG_LACKS_CHECKPOINT
} CatalogLoss;

/* Any worker. */
CatalogLoss journal_catalog_loss(const Journal *journal);
/* The ids of groups that replay did not know, and of which it has met records after damage. */
const Map64 *journal_unknown_groups(const Journal *journal);
/* It is one of them, and no other server has its entries. */
bool journal_has_skipped(const Journal *journal, uint64_t group);
/* On all[0]: meanwhile checkpoints keep the floor of this start, so the next reads those again. */
void journal_keep_floor(Journal *journal, bool is_kept);
/* Before the store is started. The first cause stays. */
void journal_note_catalog_loss(Journal *journal, CatalogLoss loss);
/* On all[0]: checkpoints are made again; one of them is durable. */
void journal_accept_catalog_loss(Journal *journal);
void journal_end_catalog_loss(Journal *journal);
