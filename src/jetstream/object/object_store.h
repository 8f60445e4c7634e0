/* What the verbs of object_call.h do to their stream, on its home. Each step takes a call that has
 * not been answered, and hands it to `then`, in the same turn or a later one. If the stream goes or
 * loses its lead meanwhile, the step answers the call itself, and calls `then` with call NULL. */
#pragma once

#include "jetstream/object/object_call.h"
#include "jetstream/stream/batch/txn_entry.h"

typedef struct ObjectStep ObjectStep;
struct ObjectStep { /* embedded in the verb's own state, if it has any */
    void (*then)(ObjectStep *step, ApiCall *call, Stream *stream, ObjectResult result);
    /* Results, borrowed for `then`. */
    uint64_t seq;    /* of the message that was loaded, or stored last */
    int64_t time_ns; /* likewise */
    Slice payload;   /* of a loaded message */
};

/* The last message of subject, from the disk if need be. OBJECT_NOT_FOUND: there is none. */
void object_store_load(ObjectStep *step, ApiCall *call, Stream *stream, Slice subject);
/* One transaction, also on private subjects ("$HW."). ops are borrowed for the call.
 * OBJECT_CONFLICT: an expected sequence was not met, and nothing is stored. */
void object_store_write(ObjectStep *step, ApiCall *call, Stream *stream, const TxnOp *ops,
                        size_t count);
/* Removes the messages that match filter; with before_seq, only those below it. */
void object_store_purge(ObjectStep *step, ApiCall *call, Stream *stream, Slice filter,
                        uint64_t before_seq);
