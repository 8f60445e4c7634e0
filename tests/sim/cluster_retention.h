/* Which messages a stream may have dropped. Each removal is held against the entry that is being
 * applied, the stream's limits and its consumers. Only one that has a reason goes into the ledger
 * (Fate.may_be_gone), so a loss is noticed even if all replicas agree on it. */
#pragma once

#include "cluster_ledger.h"

/* Around each call that applies an entry. */
void retention_begin_entry(Stream *stream, const Record *record);
void retention_end_entry(Stream *stream);
/* Notes what the current entry, if any, has stored so far: consumers deliver in the middle of one.
 */
void retention_catch_up(void);
/* Before the message is removed. */
void retention_on_removal(Stream *stream, uint64_t seq);
