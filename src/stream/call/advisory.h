/* Advisories: the events that JetStream publishes on $JS.EVENT.> when somebody subscribes. */
#pragma once

#include "stream/call/call.h"

/* Publishes {"type":"io.nats.jetstream.advisory.v1.<type>","id":...,"timestamp":...,<fields>} on
 * $JS.EVENT.<subject tail> when somebody listens. fields begins with ",". */
void api_advisory(JetStream *js, Account *account, Slice subject_tail, Slice type, Slice fields);
bool api_advisory_is_wanted(JetStream *js, Account *account, Slice subject_tail);
/* A stream was created, modified or deleted. */
void api_advise_stream(JetStream *js, Account *account, Slice stream, Slice action);

/* Appends the JSON object of whoever made the call. */
void api_write_client(const ApiCall *call, Buf *out);
/* Publishes the audit advisory of a call and its answer. */
void api_audit(ApiCall *call, Slice response);
