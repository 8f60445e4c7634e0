/* Decides the operations of a transaction from the stream's state alone. */
#pragma once

#include "stream/write/batch/txn_entry.h"
#include "stream/write/stream_write.h"

/* Decides op as if the messages in view were stored, and adds its own. member: its message, if it
 * writes. texts: as in PubCase. Sets op->seq: the last sequence of its subject, or the one that an
 * accepted write gets. */
ApiError txn_decide_op(Stream *stream, TxnOp *op, const Record *member, BatchView *view,
                       Arena *texts);

/* Makes the message of an operation that writes. Its bytes may lie in the turn's arena. author:
 * NULL for the server's own operations, whose headers are complete. */
ApiError txn_draft_member(Stream *stream, const TxnOp *op, const AuthorText *author,
                          int64_t time_ns, Record *out_member);

/* What an operation that clears subject frees, as limits count it. */
uint64_t txn_cleared_bytes(Stream *stream, Slice subject);
