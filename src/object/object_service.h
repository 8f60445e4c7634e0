/* The calls of object_call.h on one worker, for its set-up and for the links to other servers. */
#pragma once

#include "stream/call/jetstream_root.h"

/* No client can send it: other requests between servers begin with "$JS.". */
#define OBJECT_CALL_SUBJECT LIT("object")

void object_service_init(JetStream *js);
/* After the workers were joined, and before the API and the streams go. Harmless without init. */
void object_service_done(JetStream *js);

/* A call of another server, or its answer. On the account's home. */
void object_service_on_request(JetStream *js, Account *account, const RemoteRequest *request);
/* That lane to that server has room again; it has closed. */
void object_service_on_drained(JetStream *js, Slice server, unsigned lane);
void object_service_on_unlinked(JetStream *js, Slice server, unsigned lane);
