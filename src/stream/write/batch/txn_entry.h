/* The entries of transactions in a cluster. Their headers have packed numbers (index/packed.h), and
 * their payload has the messages, as that of a RECORD_BATCH.
 *
 *   type                 headers             flags
 *   RECORD_TXN           operations
 *   RECORD_TXN_PRIVATE   operations
 *   RECORD_TXN_PART      chain | operations
 *   RECORD_TXN_OUTCOME   chain               a TxnOutcome; TXN_OPEN: chain.asker wants to know it
 *
 *   chain:      id | at | asker | count | of each stream: name (len, bytes) | group | serial |
 * index operations: count | of each: number | 1 if it writes, + 2 if it expects | expected |
 *               subject (len, bytes; empty: that of its message)
 *
 * An operation that clears its subject adds 4 to its second number. */
#pragma once

#include "base/buf.h"

enum {
    /* Operations of one transaction, and its streams in a cluster: over it, 19200. */
    TXN_OPS_MAX = 1000,
    TXN_STREAMS_MAX = 64,
};

typedef struct TxnOp {
    size_t number; /* in the request */
    Slice subject, headers, payload;
    bool is_write, has_expected;
    bool has_any_subject; /* it is the server's own, as those of RECORD_TXN_PRIVATE are */
    bool clears; /* removes the subject's messages before any write; only in RECORD_TXN_PRIVATE */
    uint64_t expected;
    uint64_t seq; /* result: where it was stored, or what a check found */
} TxnOp;

/* Stored, and sent between servers: the values stay. */
typedef enum TxnOutcome {
    TXN_OPEN = 0,
    TXN_COMMITTED = 1,
    TXN_ABORTED = 2,
    TXN_UNKNOWN = 3, /* the streams that knew are deleted, or went on without the asker: an abort */
    TXN_OUTCOMES,
} TxnOutcome;

typedef struct TxnStream {
    Slice name;
    uint64_t group;
    uint64_t serial; /* of its prepared part; each later part of that stream has a higher one */
    union {
        uint64_t rescue_epoch; /* before its turn: of its Assignment, when the transaction began */
        uint64_t index;        /* afterwards: of its last entry in the transaction */
    };
} TxnStream;

/* The streams of a transaction, by ascending replicas and group. The last one decides. */
typedef struct TxnChain {
    uint64_t id;    /* random, and not 0 */
    uint64_t at;    /* the stream whose turn it is */
    uint64_t asker; /* of a question: an earlier stream */
    uint64_t count;
    TxnStream streams[TXN_STREAMS_MAX];
} TxnChain;

static inline bool txn_chain_is_at_end(const TxnChain *chain) {
    return chain->at + 1 == chain->count;
}

/* The readers move *from on, and borrow from it. False: the bytes are not understood. */
void txn_chain_write(Buf *out, const TxnChain *chain);
bool txn_chain_read(Slice *from, TxnChain *out_chain);
/* Without headers and payload. */
void txn_op_write(Buf *out, const TxnOp *op);
bool txn_op_read(Slice *from, TxnOp *out_op);
