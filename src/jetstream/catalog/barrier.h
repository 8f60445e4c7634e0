/* A barrier waits until the other servers know what this one has changed: it sends each a request
 * behind its subscriptions, on the account's link, and waits for their answers. So whoever has the
 * answer to STREAM.CREATE may publish through any server, and whoever has that to STREAM.DELETE
 * finds the stream through none. */
#pragma once

#include "jetstream/call/call.h"

/* No client can send it: other requests between servers begin with "$JS.". */
#define BARRIER_SUBJECT LIT("barrier")

/* api_finish behind the barrier. On the stream's home. */
void barrier_finish_create(ApiCall *call, Buf *answer);
/* api_reply_success behind the barrier. On the catalog's worker, which applies the delete. */
void barrier_finish_delete(ApiCall *call, uint64_t catalog_index);
/* Calls then, on this worker, when the other servers have heard what the account has subscribed
 * and unsubscribed here so far. */
void barrier_pass(JetStream *js, Account *account, uint32_t group,
                  void (*then)(JetStream *js, uint32_t group));
/* Another server's request. On the account's home. */
void barrier_on_request(JetStream *js, Account *account, const RemoteRequest *request);
