/* CallRoute: brings a call to the worker that its endpoint names, and runs it there. */
#pragma once

#include "stream/call/call.h"

/* On the worker that its endpoint names: runs the call, after the entries in flight that concern
 * it. */
void api_run(ApiCall *call);
/* For the wait of a call: runs the call when it is ready, else drops it. */
void api_run_after_wait(Wait *wait, WaitEnd end);
/* Continues on another worker: api_run is called there. */
void api_move(ApiCall *call, Worker *to);
/* Takes call and routes it again: this server has lost the lead before the call changed
 * anything. */
void api_retry(ApiCall *call);
