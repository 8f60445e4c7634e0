/* Transactions: writes and conditions on several streams of an account, all or nothing
 * ($JS.API.HW.TXN, docs/reference/extensions.md).
 *
 * txn_cluster.h has those of a cluster. The rest of this is about a single server.
 *
 * Worker 0 runs one after the other. It holds the catalog's group, then those of all streams that
 * take part: what comes in meanwhile waits, so that each home decides on a state that stays. When
 * all agree, one entry of group 0 has the messages of all parts: it is in the log or it is not.
 * When it is durable each home stores its part and lets go. Recovery does the same at the entry's
 * place; what a checkpoint has is told by the number that each stream keeps. */
#pragma once

#include "catalog/catalog.h"
#include "jetstream/extension/stream_txn.h"

#define TXN_SUBJECT LIT("$JS.API.HW.TXN")

/* The messages of one transaction may take so much. More gets error 19200. */
enum { TXN_BYTES_MAX = 32 * 1024 * 1024 };

/* Endpoint; takes call. */
void txn_on_request(ApiCall *call);

/* Entries of group 0. */
void txn_apply(JetStream *js, const Record *record, LogPosition place, Shared *owner,
               const ProposalContext *context);
void txn_refused(Txn *txn, Status why);
/* Recovery. owner may be NULL. */
void txn_replay(JetStream *js, const Record *record, LogPosition place, Shared *owner);
/* Recovery: the entry is damaged; record is what its bytes say. */
void txn_lost(JetStream *js, const Record *record, LogPosition place);

/* The running transaction and those that wait. The catalog owns them. */
Txns *txns_new(JetStream *js);
/* The next one waits until cleaning has made room. */
bool txns_wait_for_room(const Txns *txns);
void txns_free(Txns *txns);

/* txn_request.c: the operations of a body; false: answered. */
typedef struct TxnRequest {
    TxnOp *ops;
    Slice *streams; /* of each operation */
    size_t count;
    Slice ignored; /* the answer's member that lists unknown fields; empty: there are none */
} TxnRequest;
MUST_CHECK bool txn_request_read(ApiCall *call, Arena *arena, TxnRequest *out_request);
/* TxnRequest.ignored of a body, in arena. */
Slice txn_ignored_fields(Slice body, Arena *arena);
/* The answers; each takes call. The first has the sequence of each operation. */
void txn_answer(ApiCall *call, const TxnRequest *request);
void txn_refuse(ApiCall *call, size_t number, ApiError error, const uint64_t *current_seq);
void txn_refuse_invalid(ApiCall *call, size_t number, const char *why);
