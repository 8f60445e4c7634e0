/* Requests that change nothing, and that this server has passed on for its clients. It keeps each
 * until it sees the answer go by. If the other server dies first, the request goes to the next
 * leader. A server that was only silent may answer too, so a request with several answers is never
 * kept: the two series would mix. All of it runs on the account's home, where the answers of other
 * servers arrive. */
#pragma once

#include "stream/call/call.h"

/* Takes call, which was just sent to call->remote. */
void remote_reads_keep(ApiCall *call);
/* Drops the request with that reply subject, if there is one. Only when js->remote_reads is set. */
void remote_reads_forget(JetStream *js, const Account *account, Slice reply);
void remote_reads_done(JetStream *js);
