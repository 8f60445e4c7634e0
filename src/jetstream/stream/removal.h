/* Removals: messages that an entry takes away as a side effect, when they are more than one turn
 * should remove. The stream's later entries wait until they are gone (lifecycle/stream_apply.c). */
#pragma once

#include "jetstream/message/stream_read.h"

/* A config took effect at now_ns: what its limits no longer allow goes, as in nats-server. */
void removal_add_trim(Stream *stream, const StreamConfig *before, int64_t now_ns);
/* What filter covers (empty: all) below seq. */
void removal_add_rollup(Stream *stream, Slice filter, uint64_t seq);
/* What filters cover at from and above, and below end, unless a consumer needs it. Few go at once.
 */
void removal_add_unwanted(Stream *stream, const Filters *filters, uint64_t from, uint64_t end);
/* What the filter of a consumer covers, unless a consumer needs it. */
void removal_add_consumed(Stream *stream);
/* Each of seqs, unless a consumer needs it. It takes seqs (mem_free). Few go at once. */
void removal_add_acknowledged(Stream *stream, uint64_t *seqs, size_t count);
/* The same for one message, at once. */
void removal_drop_unless_needed(Stream *stream, uint64_t seq);

/* The steps of stream_resubscribe: they remove no messages, but their entry waits in the same way.
 */
void removal_add_resubscription(Stream *stream);

/* The following need stream->removals, which is NULL when there are none. */

/* Takes a step. True: all are over. */
bool removals_go_on(Stream *stream);
/* The entry with that index has made them, and takes their steps. Else a task does. */
void removals_bind(Stream *stream, uint64_t index);
bool removals_are_of(const Stream *stream, uint64_t index);
void removals_free(Stream *stream);
