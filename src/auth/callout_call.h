/* CalloutCall: one request to the auth callout service, and its response. A listener makes it when
 * auth_check says AUTH_ASK_CALLOUT. Before it is sent and after it is done, it may go by mail. */
#pragma once

#include "auth/callout.h"
#include "io/worker.h"

typedef struct CalloutCall CalloutCall;

/* issuer: out_secret of auth_check. NULL: there is no callout to ask. */
CalloutCall *callout_call_new(Worker *here, const Credentials *credentials, Slice issuer,
                              const CalloutAsk *ask, uint64_t timeout_ns);
/* On a worker with a bus. done runs there, after this call: when the response is there, when nobody
 * has listened for half a second, or at the timeout. */
void callout_call_send(CalloutCall *call, Worker *here, void (*done)(void *cookie), void *cookie);
/* After done: the user that the service granted, as by auth_check with AUTH_GRANTED. NULL: out_why
 * says why there is none. Then the first call may set out_missing, for this turn: the caller has
 * the resolver find that account, and calls again. */
const AuthUser *callout_call_user(CalloutCall *call, Worker *here, const Credentials *credentials,
                                  Slice *out_missing, Buf *out_why);
/* Index of the account in which the service is asked. */
size_t callout_call_account(const CalloutCall *call);
/* At any time; done does not run afterwards. NULL-safe. */
void callout_call_free(CalloutCall *call);
/* This takes the place of callout_call_free after workers_join. */
void callout_call_discard(CalloutCall *call);
