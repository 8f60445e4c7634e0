/* RemovedMsgs: messages that have left their stream and stay readable for one reader, which takes
 * them in order. Each costs 48 bytes of memory, and pins its segment of the log. */
#pragma once

#include "base/vec.h"
#include "stream/message/blob_read.h"

typedef struct RemovedMsg {
    uint64_t seq;
    uint64_t place; /* or, with MSG_IN_HEAP, a Shared that is held */
    int64_t time_ns;
    uint32_t bytes; /* of the record */
    BlobUse use;    /* blob NULL: it has none */
} RemovedMsg;

typedef struct RemovedMsgs {
    JetStream *js;
    Task *wake;           /* runs after a read has returned ERR_AGAIN */
    VEC(RemovedMsg) heap; /* the lowest sequence first */
    uint64_t held_bytes;  /* of those among them that lie in memory */
    struct RemovedFetch *fetch;
    Status fetch_status; /* of the last one: the next read returns a failure */
} RemovedMsgs;

void removed_msgs_init(RemovedMsgs *removed, JetStream *js, Task *wake);
/* The stream may be gone already. */
void removed_msgs_done(RemovedMsgs *removed);

/* The message is about to be removed. False: it cannot be read, and is not kept. O(log n). */
bool removed_msgs_add(RemovedMsgs *removed, Stream *stream, uint64_t seq, const MsgSlot *slot,
                      size_t subject_len);
/* The lowest sequence; 0: there is none. */
static inline uint64_t removed_msgs_first(const RemovedMsgs *removed) {
    return removed->heap.len ? removed->heap.at[0].seq : 0;
}
/* Reads the first one, as stream_read does, but fetches it too. */
MUST_CHECK Status removed_msgs_read(RemovedMsgs *removed, Stream *stream, StoredMsg *out_msg);
/* Lets go of those up to seq. */
void removed_msgs_pass(RemovedMsgs *removed, uint64_t seq);
