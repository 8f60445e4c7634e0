/* The reply to a consumer's creation, update or reset has its num_pending. In a large stream the
 * count takes several turns: the reply waits for it, and the stream's later entries do not. */
#pragma once

#include "stream/consumer/consumer.h"

typedef void ConsumerReply(Consumer *consumer, ApiCall *call);

/* Takes call, and passes it to reply when the count is known, which may be at once. The consumer
 * sends nothing to its subscribers before that. */
void consumer_reply_when_counted(Consumer *consumer, ApiCall *call, ConsumerReply *reply);
