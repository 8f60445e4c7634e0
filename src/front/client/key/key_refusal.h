/* Answers a request that a stored key may not make, so that its client gets an error instead of a
 * timeout. */
#pragma once

#include "front/client/key/key_publish.h"

/* publish has a reply subject. The answer may come in a later turn. takes_statuses: the client
 * understands "no responders". */
void key_refusal_answer(const KeyPublish *publish, Account *account, bool takes_statuses);
