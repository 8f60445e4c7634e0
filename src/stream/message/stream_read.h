/* How a stream's messages are found and read.
 *
 * Everything here runs on the stream's home. Reading a message may find it not in memory:
 * ERR_AGAIN, then stream_fetch. */
#pragma once

#include "base/wait.h"
#include "stream/index/filter_index.h"
#include "stream/message/stream.h"

typedef struct ApiCall ApiCall;

/* A message as stored. Bytes are borrowed from hold; stored_msg_done gives it back. */
typedef struct StoredMsg {
    uint64_t seq;
    int64_t time_ns;
    Slice subject, headers, payload;
    Shared *owner;
    bool is_unread; /* what was stored just now: payload.len is right, its bytes are on disk only */
} StoredMsg;
void stored_msg_done(StoredMsg *msg);

/* OK; ERR_NOT_FOUND (never was, or removed); ERR_AGAIN (on disk only); ERR_CORRUPT (damaged). O(1).
 */
MUST_CHECK Status stream_read(Stream *stream, uint64_t seq, StoredMsg *out_msg);
/* Brings seq (and what follows it) into memory, then ends the wait, in a later turn. A part of the
 * stream may ignore any end but WAIT_READY: it is freed with the stream. */
void stream_fetch(Stream *stream, uint64_t seq, Wait *wait);
/* A fetch of this replicated stream has waited for the disk for 2 s, and still does. */
bool stream_has_slow_fetch(const Stream *stream);

/* Filters: zero patterns = everything. Patterns are borrowed. */
typedef struct Filters {
    const Slice *patterns;
    size_t count;
    FilterLookup *lookup; /* of many patterns; NULL = each is compared */
} Filters;
bool filters_match(const Filters *filters, Slice subject);

/* First live sequence >= from whose subject matches; 0 when there is none. Jumps by subject for
 * literal filters. */
uint64_t stream_next(Stream *stream, const Filters *filters, uint64_t from);
/* This works like stream_next, if that is quick. False means that it takes a search
 * (stream_search.h). Its looks count against the turn's budget. */
bool stream_next_nearby(Stream *stream, const Filters *filters, uint64_t from, uint64_t *out_seq);
/* True when they cover every message that is there; false may be wrong. Then the next one is that
 * of the next call. */
bool stream_covers_all(Stream *stream, const Filters *filters);
uint64_t stream_next_of_all(const Stream *stream, uint64_t from);
/* Newest live sequence (at or below upto; 0 = any) of a matching subject; 0 when there is none.
 * O(1) for literals when upto is 0. */
uint64_t stream_last(Stream *stream, const Filters *filters, uint64_t upto);
/* This works like stream_last with upto 0, if that is quick. False means that it takes a search
 * (stream_search.h). */
bool stream_last_nearby(Stream *stream, const Filters *filters, uint64_t *out_seq);
/* First live sequence stored at or after the time; last_seq + 1 when there is none. O(log n). */
uint64_t stream_seq_at_time(Stream *stream, int64_t time_ns);
/* Matching messages at or after from. */
uint64_t stream_count(Stream *stream, const Filters *filters, uint64_t from);
/* Last sequence of each matching subject, those <= upto (0 = any), ascending. *out_seqs: free with
 * mem_free, NULL when there is none. */
size_t stream_last_per_subject(Stream *stream, const Filters *filters, uint64_t upto,
                               uint64_t **out_seqs);
/* The lowest of them; 0 when there is none. */
uint64_t stream_first_of_lasts(Stream *stream, const Filters *filters);
/* stream_last_per_subject, but it gives up as soon as more than max of them are at or above from.
 */
size_t stream_few_last_per_subject(Stream *stream, const Filters *filters, uint64_t upto,
                                   uint64_t from, size_t max, uint64_t **out_seqs);
/* This finds them in steps: it looks at up to max messages from *at on, and returns how many of
 * them it put into out_seqs. *at is where to go on, and 0 at the end. */
size_t stream_some_lasts(Stream *stream, const Filters *filters, uint64_t *at, uint64_t upto,
                         size_t max, uint64_t *out_seqs);
/* About how many subjects a search by these filters looks at. 0: no more than few, or a small share
 * of all. */
uint64_t stream_guess_scan(Stream *stream, const Filters *filters, uint64_t few);
/* Live messages of one subject. */
typedef struct SubjectState {
    Slice subject;
    uint64_t count, first_seq, last_seq;
} SubjectState;
/* The subject is a literal, and a count of 0 means that it has no messages. This costs O(1). */
void stream_subject_state(Stream *stream, Slice subject, SubjectState *out_state);
/* Now, but never before an entry's time: the time that the next entry gets at the earliest. */
int64_t stream_clock(Stream *stream);
/* This is the clock for the delays of redeliveries. It does not stand still for
 * JetStream.awaits_clock. */
int64_t stream_delay_clock(Stream *stream);
/* Subject of a live message without reading it; borrowed until the stream changes, or 128 more
 * were asked for. ERR_NOT_FOUND. */
MUST_CHECK Status stream_subject_of(Stream *stream, uint64_t seq, Slice *out_subject);
/* It is live, and known not to be readable: no part of what awaits anybody. */
bool stream_is_damaged(const Stream *stream, uint64_t seq);

/* Runs the call's endpoint when everything that was proposed before is applied: for calls that read
 * the state. */
void stream_run_settled(Stream *stream, ApiCall *call);
