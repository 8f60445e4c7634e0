/* In a cluster the answer to STREAM.CREATE waits until the other servers know the stream's
 * subjects, so that whoever has the answer may publish through any of them. The stream's server
 * sends each a request behind its subscriptions, on the account's link, and waits for their
 * answers. */
#pragma once

#include "jetstream/call/call.h"

/* No client can send it: other requests between servers begin with "$JS.". */
#define CREATE_BARRIER_SUBJECT LIT("barrier")

/* api_finish behind the barrier. On the stream's home. */
void create_barrier_finish(ApiCall *call, Buf *answer);
/* Another server's request. On the account's home. */
void create_barrier_on_request(JetStream *js, const FarRequest *request);
