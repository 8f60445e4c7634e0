/* Outcomes of the entries of groups without another replica (store/format/outcome_note.h). A worker
 * collects them, and adds them to its next write batch, so they cost no write of their own. A start
 * reads them only after damage. */
#pragma once

#include "journal/journal.h"

/* No other server could repair the group. */
bool journal_notes_outcomes(const JournalGroup *group);
/* On the journal's worker, which need not be the group's home. */
void journal_note_outcome(Journal *journal, const EntryOutcome *outcome);

/* The group is replaying entries that follow damage. */
bool journal_is_past_damage(const Journal *journal, const JournalGroup *group);
/* Only then. False: the log has no readable note of that kind. O(log notes). */
bool journal_find_outcome(const Journal *journal, const JournalGroup *group, OutcomeKind kind,
                          uint64_t index, EntryOutcome *out_outcome);
/* How many records would fit into the damaged bytes. */
uint64_t journal_lost_records_max(const Journal *journal);

/* ---- for journal/ ---- */

enum { OUTCOME_SLOTS = 256 };

/* Those that wait for the next batch: at most two for each entry that was in flight. */
typedef struct PendingOutcomes {
    OutcomeRuns runs;
    uint32_t last[OUTCOME_SLOTS]; /* by a hash of group and kind: the run that may go on */
    Buf payload;
} PendingOutcomes;

/* Empties pending. The oldest are dropped if the payload could exceed bytes_max. The note is
 * borrowed until the next call. */
Record outcomes_take_note(PendingOutcomes *pending, size_t bytes_max);
void outcomes_done(PendingOutcomes *pending);

void outcomes_read_note(OutcomeRuns *runs, const Record *note);
void outcomes_sort(OutcomeRuns *runs);
/* The runs are sorted. This returns the last entry of the group that they name, or 0. */
uint64_t outcomes_last_index(const OutcomeRuns *runs, uint32_t group);
