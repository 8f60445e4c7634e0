/* Limits how long an entry waits for its turn to lock a group (journal_lock). */
#pragma once

#include "journal/journal.h"

/* Refuses with ERR_BUSY each entry that has waited for wait_ns to be appended and to lock the
 * group, and drops its lock. Returns when the next one has waited so long (mono); 0: none is left.
 */
uint64_t journal_refuse_late_locks(Journal *journal, JournalGroup *group, uint64_t wait_ns);
