/* Requests that change nothing, and that this server has passed on for its clients. It keeps each
 * until it sees the answer go by. If the other server dies first, the request goes to the next
 * leader. All of it runs on the account's home, where the answers of other servers arrive. */
#pragma once

#include "jetstream/call/call.h"

/* Takes call, which was just sent to call->remote. */
void remote_reads_keep(ApiCall *call);
/* Another server has sent a message to that subject. Only when js->remote_reads is set. */
void remote_reads_on_message(JetStream *js, const Account *account, Slice subject);
void remote_reads_done(JetStream *js);
