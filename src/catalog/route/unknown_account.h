/* A forwarded request can reach a server that lacks its account. That server cannot publish an
 * answer, so it has the sender give one. */
#pragma once

#include "stream/call/call.h"

/* On any worker of the server that lacks the account. */
void unknown_account_refuse(const JetStream *js, Slice account, const ApiEndpoint *endpoint,
                            const RemoteRequest *request);
/* The sender's catalog worker gets CATALOG_NO_ACCOUNT. Its body has the account, the reply subject
 * and the answer's type, as texts. */
void unknown_account_on_message(JetStream *js, Slice server, Slice body);
