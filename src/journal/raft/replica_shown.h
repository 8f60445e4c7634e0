/* After a restart a replica serves no reads until it has applied all that it may have shown before
 * (journal_is_reapplying). Usually only a leader can tell how much of its log that is, and a read
 * replica that is cut off has none.
 *
 * So a learner notes its commit when it loses its leader, and when its server stops. Until it gets
 * another entry, it notes each further commit too. A start that finds such a note behind the last
 * entry knows that no later entry was applied. */
#pragma once

#include "journal/journal.h"

/* On each worker, when the server begins to stop. */
void journal_note_shown(Journal *journal);
