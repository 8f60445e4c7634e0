/* What consumers may take of a server that lacks memory. They divide a small reserve among them,
 * so that a full server can still be read and drained, and grows no further. */
#pragma once

#include "stream/consumer/consumer.h"

/* When a consumer is made, and when it is freed. */
void consumer_memory_promise(const Consumer *consumer);
void consumer_memory_release(const Consumer *consumer);

/* False: the creation of such a consumer is refused. */
bool consumer_memory_admits(const ConsumerSet *set, const ConsumerConfig *config);
/* True: it makes no first delivery now. An ack, or else its timer, lets it ask again. */
bool consumer_memory_stalls(Consumer *consumer);
/* True: no further pull may wait for it. */
bool consumer_memory_limits_pulls(const Consumer *consumer, size_t waiting);
