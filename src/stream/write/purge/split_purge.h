/* A leader proposes a large purge in parts, one at a time, so that other entries come between them.
 * Each part is an ordinary purge below a sequence, and none removes a message that was published
 * after the request. If a part is refused or the lead is lost, the earlier parts stay done. */
#pragma once

#include "stream/call/call.h"
#include "stream/message/stream_read.h"

typedef struct SplitPurge SplitPurge;

/* As stream_propose_purge, with either below_seq or keep. A small purge is one entry. */
void split_purge_propose(Stream *stream, Slice filter, uint64_t below_seq, uint64_t keep,
                         ApiCall *call);

/* NULL: the entry with this call is no part of a split purge. */
SplitPurge *split_purge_of(const Stream *stream, const ApiCall *call);
/* Its part is applied, or has failed. It answers its call in the end. */
void split_purge_on_part(SplitPurge *purge, ApiError error, uint64_t purged);

/* ---- stream_purge.c ---- */

ApiError stream_check_purge(const Stream *stream);
/* Logs and answers the purge that record describes. Takes call. */
void stream_end_purge(Stream *stream, const Record *record, ApiCall *call, ApiError error,
                      uint64_t purged);
