/* Transactions in a cluster: takes a TxnStep from the leader of one stream to the next.
 * write/batch/txn_state.h describes the protocol. No server keeps anything of a transaction but
 * what its streams have applied. */
#pragma once

#include "jetstream/extension/txn.h"

/* No client can send it: its requests between servers begin with "$JS.". */
#define TXN_STEP_SUBJECT LIT("transaction")

/* Takes call, a client's request. False: it is kept, as this worker does not know the stream of
 * operation *out_unknown. */
bool txn_cluster_begin(ApiCall *call, const TxnRequest *request, size_t *out_unknown);

/* A step from another server. On the account's home. */
void txn_cluster_on_step(JetStream *js, Account *account, const RemoteRequest *request);
