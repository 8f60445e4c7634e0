/* A barrier waits until the other servers know what this one has changed: it sends each a request
 * behind its subscriptions, on the account's link, and waits for their answers. So whoever has the
 * answer to STREAM.CREATE may publish, pull and get through any server, and whoever has that to
 * STREAM.DELETE finds the stream through none. */
#pragma once

#include "stream/call/call.h"

/* No client can send it: other requests between servers begin with "$JS.". */
#define BARRIER_SUBJECT LIT("barrier")

/* api_finish behind the barrier. The other servers also apply the catalog as far as this one has.
 */
void barrier_finish(ApiCall *call, Buf *answer);
/* Takes call, and resumes it on the catalog's worker when what the other servers have sent for its
 * account so far has arrived. */
void barrier_hold(ApiCall *call, void (*resume)(ApiCall *call));
/* Another server's request, or its answer, which has no reply subject. On the account's home. */
void barrier_on_request(JetStream *js, Account *account, const RemoteRequest *request);
/* This answers on a server that lacks the account, and so has nothing to wait for. */
void barrier_on_unknown_account(JetStream *js, const RemoteRequest *request);
