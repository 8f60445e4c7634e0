/* Ordered consumers and watchers resume behind the last sequence that they have seen. This moves
 * those that have seen writes which a restore or rescue has lost. It concerns only consumers that
 * the log does not keep. */
#pragma once

#include "stream/consumer/consumer_set.h"

/* Whether such a consumer is taken for one that has seen lost writes. The leader first has to apply
 * all that is committed, as the client may have that from a follower. */
bool consumer_starts_beyond_dense_end(const Stream *stream, uint64_t start, int64_t created_ns);
/* For a new consumer, before it starts. */
void consumer_resume_after_jump(Consumer *consumer);
/* For those that came before the stream's newest jump was applied. O(consumers). */
void consumers_resume_after_jump(Stream *stream);
