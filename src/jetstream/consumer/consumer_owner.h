/* Keeps a stored key to its own consumers (RESTRICT_TO_OWNER of call/restriction.h). */
#pragma once

#include "jetstream/consumer/consumer_set.h"

/* True: it has taken call. consumer may be a stub, or NULL if there is none of that name. */
bool consumer_owner_refuses_call(const Stream *stream, const Consumer *consumer, ApiCall *call);
/* The same for a pull, an ack or an answer to flow control. */
bool consumer_owner_refuses_message(const Consumer *consumer, const Message *message);
