/* CallRoute: brings a call to the worker that its endpoint names, and runs it there. */
#pragma once

#include "jetstream/call/call.h"

/* On the worker that its endpoint names: runs it, when what it asks about is settled. */
void api_run(ApiCall *call);
/* Continues on another worker: api_run is called there. */
void api_move(ApiCall *call, Worker *to);
/* Takes call, which has done nothing here, as this server no longer leads: it runs again. */
void api_retry(ApiCall *call);
