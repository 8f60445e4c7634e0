/* What a request can wait for at a stream, beside the disk (stream_fetch). When the stream goes,
 * every wait ends with WAIT_GONE or WAIT_ABANDONED. No wait ends within the call that begins it. */
#pragma once

#include "io/timer.h"
#include "journal/raft/replica.h"
#include "stream/message/stream_read.h"

enum {
    /* Readers that wait for the state of one stream; over it, the next ones are refused. */
    STATE_WAITS_MAX = 10000,
};

/* For long work, between its slices. */
void stream_wait_for_turn(Stream *stream, Wait *wait);
/* Never ready: the owner waits for something else, and cancels this when that has come. */
void stream_wait_for_end(Stream *stream, Wait *wait);

/* Takes call, and runs it again in the next turn. */
void stream_run_next_turn(Stream *stream, ApiCall *call);
/* Takes call, and passes it to stream_run_settled when the stream's roster has reached index. */
void stream_run_after_roster(Stream *stream, ApiCall *call, uint64_t index);
void stream_wake_for_roster(Stream *stream, uint64_t index);
/* Takes call, whose wait has ended with WAIT_GONE or WAIT_ABANDONED. */
void stream_end_call(ApiCall *call, WaitEnd end);

/* The state that a reader wants to see. */
typedef struct StateWanted {
    uint64_t seq;     /* last_seq must have reached it; 0 = not asked */
    bool is_settling; /* everything that was appended before must be applied */
    /* Whatever other servers have acknowledged must be applied. Even the leader asks a quorum, as
     * another one may have taken its place. */
    bool is_linearizable;
    bool counts_held; /* is_settling also covers the entries that a pause holds back */
} StateWanted;

/* True: there is nothing to wait for. */
bool stream_has_state(const Stream *stream, StateWanted wanted);

/* Waits for each part of a state in turn, until a deadline. Embedded in a heap object. */
typedef struct StateWait StateWait;
struct StateWait {
    StateWanted wanted; /* is_settling turns false when that part is reached */
    void (*done)(StateWait *wait, WaitEnd end);
    Stream *stream;
    /* Private. */
    Wait step;
    JournalRead read;
    Timer deadline;
};
/* wanted and done are set, and the stream lacks that state. ERR_FULL: too many wait. */
MUST_CHECK Status stream_wait_for_state(Stream *stream, StateWait *wait, int64_t wait_ns_max);

/* A leader that is cut off does not know at once that another one has taken its place. True: it has
 * taken call, and runs it again when a majority has confirmed the lead; else the answer is 10008.
 */
bool stream_confirm_lead(Stream *stream, ApiCall *call);
/* This takes call only if earlier calls wait for a confirmation, so that it does not overtake
 * them. */
bool stream_queue_behind_confirmations(Stream *stream, ApiCall *call);
