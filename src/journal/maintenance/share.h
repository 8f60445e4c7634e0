/* Sharing: replicas turn payloads that the store has more than once into blobs, in rounds of the
 * cleaner (MOVE_SHARE). */
#pragma once

#include "io/atomic_count.h"
#include "journal/journal.h"

/* Whoever has work for such a round adds 1, on any thread. It lives as long as the store.
 * NULL: the log is not cleaned. */
AtomicCount *journal_share_requests(Journal *journal);
void journal_request_share(Journal *journal);

/* In recovery: the log that was read so far has lost a record. */
bool journal_has_lost_records(const Journal *journal);
