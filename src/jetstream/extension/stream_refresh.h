/* Touch: gives the newest message of a subject another time to live, without writing it again
 * (docs/reference/extensions.md). */
#pragma once

#include "stream/message/stream_read.h"

typedef struct RefreshRequest {
    Slice subject;
    uint64_t seq;   /* that the message must have; 0 = whichever */
    int64_t ttl_ns; /* REFRESH_NEVER: it never expires; REFRESH_AS_BEFORE: a lease's own */
    Slice bind;     /* a lease's new one; empty = as before */
} RefreshRequest;
enum { REFRESH_NEVER = -1, REFRESH_AS_BEFORE = 0 };

/* The call is answered when the entry is applied. Takes call. */
void stream_propose_refresh(Stream *stream, const RefreshRequest *request, ApiCall *call);
/* LeaseOps.propose_due. */
void stream_propose_due(Stream *stream, Slice subject, uint64_t seq, int64_t due_ns);
/* LeaseOps.propose_keeping. */
void stream_propose_keeping(Stream *stream, int64_t time_ns);
/* RECORD_REFRESH. */
void stream_apply_refresh(Stream *stream, const Record *record, ApiCall *call);
