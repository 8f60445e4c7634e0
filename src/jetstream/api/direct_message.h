/* Sends one message as the answer to a DIRECT.GET, with its metadata in headers. */
#pragma once

#include "stream/call/call.h"
#include "stream/message/stream_read.h"

/* A look at the past: what stood at sequence upto; 0 = now. */
typedef struct AsOf {
    uint64_t upto;
    bool is_exact;
} AsOf;

typedef enum PickRule { PICK_BY_SEQ, PICK_LAST, PICK_NEXT } PickRule;

/* The message that answers a get. If it is removed before it is read, the rule picks another. */
typedef struct DirectPick {
    uint64_t seq; /* 0: there is none */
    PickRule rule;
    bool no_hdr; /* the payload alone is sent */
    AsOf as_of;
    Slice filter, reply;
} DirectPick;

/* A copy whose slices point into bytes, which has room for filter and reply. */
DirectPick direct_pick_copy(const DirectPick *pick, char *bytes);
/* In a later turn: follows the rule again if the message is gone. */
void direct_pick_renew(DirectPick *pick, Stream *stream);

/* Sends the message, now or when it was read from the disk; or 404. */
void direct_message_send(Api *api, Stream *stream, const DirectPick *pick);

/* Sends that status, with HW-No-Leader-Since if the replica has no leader. */
void direct_send_absent(Api *api, const Stream *stream, Slice reply, Slice status);

/* Answers a get whose wait has ended with WAIT_GONE or WAIT_ABANDONED. */
void direct_send_interrupted(const Stream *stream, Slice reply, WaitEnd end);

/* Answers a get whose message the disk has not given. */
void direct_send_unread(Api *api, const Stream *stream, Slice reply);

/* The stored headers followed by Nats-Stream, -Subject, -Sequence, -Time-Stamp; not closed.
 * Replaces out. */
void direct_write_headers(Buf *out, const Stream *stream, const StoredMsg *msg);
/* HW-As-Of-Seq and -Exact; nothing for now. */
void direct_write_as_of(Buf *headers, AsOf as_of);
