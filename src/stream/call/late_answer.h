/* LateAnswer: the refusal of an entry whose write failed half way (ERR_UNSURE), so that it may be
 * on the disk all the same. The server sends it as soon as no start can find the entry any more. If
 * the server ends before, the client gets no answer. */
#pragma once

#include "stream/call/jetstream_root.h"

/* Copies its parts. */
void late_answer_send(JetStream *js, Account *account, Slice reply, Slice headers, Slice payload);
