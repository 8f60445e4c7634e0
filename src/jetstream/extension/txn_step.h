/* TxnStep: a transaction of a cluster on its way from stream to stream. It is the body of an
 * ApiCall, which is routed like a client's request, and which no server ever sends twice.
 *
 * Packed (index/packed.h): phase | chain (txn_entry.h) | outcome | time | the numbers and slices of
 * TxnStep.client, in the order of their declaration | operations. */
#pragma once

#include "jetstream/extension/txn.h"
#include "stream/call/call.h"
#include "stream/write/batch/txn_entry.h"

/* On the wire: the values stay. */
typedef enum TxnPhase {
    PHASE_WRITE = 0,  /* forward: the stream prepares its part, or decides */
    PHASE_ASK = 1,    /* forward: a held stream wants to know the outcome */
    PHASE_FINISH = 2, /* back: the stream stores or drops its part */
    PHASE_ANSWER = 3, /* to the server of the client */
    TXN_PHASES,
} TxnPhase;

/* What the answer needs. */
typedef struct TxnClient {
    uint64_t op_count; /* 0: the step goes back to a question, and has no client */
    uint64_t error_code, error_http, failed_op, has_current_seq, current_seq;
    Slice error_text;
    Slice results; /* for each stream so far a slice, as TxnResult.seqs */
    Slice server;  /* the name of the client's */
    /* For the audit advisory; empty: nobody listens. The request also travels if the answer has to
     * list its unknown fields. */
    Slice identity, request;
} TxnClient;

/* Its slices are borrowed. */
typedef struct TxnStep {
    TxnPhase phase;
    TxnOutcome outcome;
    int64_t time_ns; /* of the entry of the previous step */
    TxnClient client;
    /* In PHASE_WRITE this has a slice for each stream from chain.at on, with the count of its
     * operations, and each one as txn_op_write has it, followed by headers and payload. */
    Slice operations;
    TxnChain chain;
} TxnStep;

void txn_step_write(Buf *out, const TxnStep *step);
/* False: it is not understood. */
bool txn_step_read(Slice bytes, TxnStep *out_step);

/* Appends the slice of TxnStep.operations for the stream of that name. */
void txn_step_write_operations(Buf *out, const TxnRequest *request, Slice stream);
/* Reads one operation of such a slice, and moves *from on. */
bool txn_step_read_op(Slice *from, TxnOp *out_op);

/* Takes call, and answers the client with the step's results or error. */
void txn_step_answer(ApiCall *call, const TxnStep *step);
