/* What the verbs of object_call.h do to their stream, on its home. Each step takes a call that has
 * not been answered, and hands it to `then`, in the same turn or a later one. If the stream goes or
 * loses its lead meanwhile, or the fence of a write expires, the step answers the call itself, and
 * calls `then` with call NULL. `then` may run before the function that begins the step returns. */
#pragma once

#include "object/object_call.h"
#include "stream/message/stream_read.h"
#include "stream/write/batch/txn_entry.h"

/* The disk has refused a read, and may still have the bytes. */
#define OBJECT_NOT_READ                                                                            \
    ((ObjectResult){OBJECT_NOT_DONE, LIT("The server cannot read its disk now.")})

/* The bucket as the stream's subjects name it: a mirror may have those of its origin, also after
 * its promotion. Borrowed for the turn. */
Slice object_store_token(Stream *stream);
/* The subject of the newest description of name, in any form; the usual one if it has none. In
 * the turn's arena. */
Slice object_store_find(Stream *stream, Slice name);

/* OBJECT_READ_ONLY and why, unless writes and purges are allowed. */
ObjectResult object_store_check_writable(Stream *stream);

typedef struct ObjectStep ObjectStep;
struct ObjectStep { /* embedded in the verb's own state, if it has any */
    void (*then)(ObjectStep *step, ApiCall *call, Stream *stream, ObjectResult result);
    /* Results, borrowed for `then`. */
    uint64_t seq;           /* of the message that was loaded, or stored last */
    int64_t time_ns;        /* likewise */
    Slice headers, payload; /* of a loaded message */
    ObjectReport report;    /* of object_commit */
};

/* The last message of subject, from the disk if need be. OBJECT_NOT_FOUND: there is none. */
void object_store_load(ObjectStep *step, ApiCall *call, Stream *stream, Slice subject);
/* One transaction, also on private subjects ("$HW."). ops are borrowed for the call.
 * OBJECT_CONFLICT: an expected sequence was not met. OBJECT_FULL: a limit is reached, which a
 * purge or a transaction of checks passes. After any error but OBJECT_OUTCOME_UNKNOWN nothing is
 * stored. */
void object_store_write(ObjectStep *step, ApiCall *call, Stream *stream, const TxnOp *ops,
                        size_t count);
/* This works like object_store_write, and the transaction leaves receipt if that has an id. With
 * is_delete it replaces an object by a marker, and so passes the storage limits. */
void object_store_commit(ObjectStep *step, ApiCall *call, Stream *stream, const TxnOp *ops,
                         size_t count, const WriteReceipt *receipt, bool is_delete);
/* Removes the messages that match filter; with before_seq, only those below it. */
void object_store_purge(ObjectStep *step, ApiCall *call, Stream *stream, Slice filter,
                        uint64_t before_seq);
/* This works like object_store_purge. If it removes a message, it leaves the receipt, unless that
 * has no id. */
void object_store_commit_purge(ObjectStep *step, ApiCall *call, Stream *stream, Slice filter,
                               uint64_t before_seq, const WriteReceipt *receipt);
