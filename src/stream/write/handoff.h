/* Handoff: a leader that steps down and its successor share the publishes, so that each is stored
 * once and in its publisher's order. The stream has subscriptions all the time.
 *
 * 1. The leader asks the successor to stand by. That one subscribes, keeps what comes, and answers
 *    when all servers send to it.
 * 2. The leader picks a new generation (bus/generation.h), and raises all servers to it. It stores
 *    the publishes of earlier generations, and keeps the others in case it stays the leader.
 * 3. When the earlier ones have arrived, the leader seals: it stores no more publishes, and tells
 *    the successor the generation and its last index. Leadership may be transferred now.
 * 4. The successor stores what it has kept of the later generations, if it wins the next term with
 *    no entry behind that index. Else another leader may have stored them, and it drops them.
 *
 * A leader that stays after its seal keeps the publishes until it has committed an entry behind
 * that index. Before that the successor may still store them, so the leader must not refuse one.
 *
 * Publishers are paused while either keeps much. */
#pragma once

#include "stream/message/stream_read.h"

/* The type of its records for journal_tell, which are never stored. */
#define HANDOFF_RECORD RECORD_FIRST

typedef enum HandoffState {
    HANDOFF_NONE,
    /* The leader. */
    HANDOFF_ASKING,
    HANDOFF_RAISING,
    HANDOFF_SEALED,
    HANDOFF_RESUMING, /* it has given up after the seal */
    /* The successor. */
    HANDOFF_SUBSCRIBING,
    HANDOFF_ANNOUNCING,
    HANDOFF_READY,
    HANDOFF_ELECTING,  /* the leader has sealed */
    HANDOFF_CANCELLED, /* and then given up; an election that has begun may still succeed */
} HandoffState;

HandoffState handoff_state(const Stream *stream);

/* The stream is served, and has no handoff. The state becomes HANDOFF_SEALED, or HANDOFF_NONE if
 * the successor does not answer or the stream loses its leadership. */
void handoff_begin(Stream *stream, uint64_t successor);
/* It is sealed, and the transfer follows: tells the successor of the entries since. */
void handoff_confirm_seal(Stream *stream);
/* The leader stays, and stores what it has kept: at once, or after HANDOFF_RESUMING. Harmless on
 * any other replica. */
void handoff_cancel(Stream *stream);

/* Around stream_start, on any replica that has won an election. */
void handoff_before_lead(Stream *stream);
void handoff_after_lead(Stream *stream);

/* The stream has a handoff. False: the caller stores the message now. */
bool handoff_takes(Stream *stream, const Message *message);
/* The stream has a handoff. */
bool handoff_is_congested(const Stream *stream);
void handoff_on_told(Stream *stream, uint64_t from, Slice payload);
/* Drops what is kept, without answers, and leaves the subscriptions. Harmless without a handoff. */
void handoff_free(Stream *stream);
