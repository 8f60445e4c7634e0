/* A call or its answer between two servers: the payload of a RemoteRequest, packed
 * (index/packed.h).
 *
 *   call:     0 | id | verb | stream | message
 *   answer:   1 | id | AttemptEnd | 1 if something may be stored | ObjectStatus | reason | message
 *   fenced:   2 | id | WriteHistory | WriteFence | the rest of a call
 *   clocked:  3 | id | LeaderClock | the rest of an answer
 *   slotted:  6 | id | WriteHistory | WriteFence | slot_attempt | the rest of a call
 *   message:  body | count of chunks | the length of each | their bytes */
#pragma once

#include "object/object_call.h"

/* A message with more, or with more than LIMIT_PAYLOAD_BYTES, ends with OBJECT_TOO_LARGE. */
enum { OBJECT_WIRE_CHUNKS_MAX = 1 << 20 };

/* On the wire: the values stay. */
typedef enum AttemptEnd {
    ATTEMPT_INTERRUPTED = 0, /* its leader, its stream or the way there has gone */
    ATTEMPT_UNLED = 1,       /* it has found no leader */
    ATTEMPT_ANSWERED = 2,
    ATTEMPT_UNCONFIRMED = 3, /* by a leader that no majority has confirmed: as interrupted */
    ATTEMPT_EXPIRED = 4,     /* its fence has stopped it */
    ATTEMPT_ENDS,
} AttemptEnd;

/* Under which leadership, and until when, a write may be proposed (object_fence.h). */
typedef struct WriteFence {
    int64_t led_ns;       /* Stream.led_ns */
    uint64_t deadline_ns; /* monotonic; 0: never */
} WriteFence;

/* What a leader tells the sender of a fenced call. */
typedef struct LeaderClock {
    int64_t led_ns;
    uint64_t now_ns; /* monotonic; 0: the answer has no clock */
    uint64_t receipts_end;
} LeaderClock;

typedef struct ObjectFrame {
    bool is_answer;
    uint64_t id;
    Slice verb, stream;   /* of a call */
    WriteHistory history; /* of a call, which is fenced if this has an id */
    WriteFence fence;
    LeaderClock clock; /* of an answer, as are the next three */
    AttemptEnd end;
    bool has_proposed;
    ObjectResult result;
    ObjectMessage message;
} ObjectFrame;

/* Appends all but the bytes of the chunks, which the caller sends behind it. */
void object_frame_write_head(Buf *out, const ObjectFrame *frame);
/* Borrows from bytes; the list of chunks is in arena, and each has that owner. False: the bytes are
 * not understood. */
bool object_frame_parse(Slice bytes, Shared *owner, Arena *arena, ObjectFrame *out_frame);
