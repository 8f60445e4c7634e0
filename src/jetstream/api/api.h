/* JetStream's subscriptions on one worker: requests on $JS.API, acks on $JS.ACK, flow replies on
 * $JS.FC, in every account that has it. */
#pragma once

#include "stream/call/call.h"

/* Set-up: subscribes. */
Api *api_new(JetStream *js);
/* Ends what waits without an answer. NULL-safe. */
void api_free(Api *api);
/* The bus has more accounts, or JetStream was switched on or off for some. While the workers do not
 * run. */
void api_on_accounts(Api *api);

/* What another server of the cluster has passed on, on the home of account. */
void api_on_remote_request(JetStream *js, Account *account, const RemoteRequest *request);
/* This takes any message that a member without JetStream has sent for one of its clients. That
 * member sends requests to all servers with JetStream, and one of them acts (shared_request.h).
 * cluster is that member's, and empty if it is this server's. */
void api_on_relayed(JetStream *js, Account *account, const Message *message, Slice cluster);
/* A request that was passed on names an account that this server lacks. */
void api_on_unknown_account(JetStream *js, Slice account, const RemoteRequest *request);
