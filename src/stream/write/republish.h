/* Republish: the leader publishes each message again when it has stored it.
 *
 * A replicated stream does so at least once. The leader logs how far it has come, as the payload of
 * a RECORD_EXPIRE, and the next leader republishes what is stored behind that position. */
#pragma once

#include "io/timer.h"
#include "proto/transform.h"
#include "stream/message/stream_read.h"

/* Embedded in StreamParts. A position is the first sequence that is not republished yet. */
typedef struct Republish {
    Transform *transform; /* NULL: the stream does not republish */
    uint64_t logged;      /* the position as the entries tell it; 0: none has */
    /* The leader's own. */
    uint64_t sent;    /* the position for the next entry; 0: none */
    uint64_t backlog; /* its position while it catches up; else 0 */
    unsigned fetches; /* of that message */
    Wait wait;
    Timer timer;
} Republish;

void republish_init(Stream *stream);
/* The stream begins to lead; it stops. */
void republish_start(Stream *stream);
void republish_stop(Stream *stream);
/* last_seq: of the message before it with the same subject. */
void republish_stored(Stream *stream, const StoredMsg *msg, uint64_t last_seq);
/* Has the position logged soon, if it has changed; at once while the leader steps down. */
void republish_arm(Stream *stream);
/* A step-down goes on: logs the position now, so that the next leader repeats as little as it can.
 */
void republish_hand_over(Stream *stream);

/* The payload of a RECORD_EXPIRE; it may stay empty. */
void republish_write_position(const Stream *stream, Buf *out);
void republish_apply_position(Stream *stream, Slice payload);
/* A section of the stream's checkpoint. */
void republish_save(Stream *stream, Buf *out);
MUST_CHECK Status republish_load(Stream *stream, Slice bytes);
