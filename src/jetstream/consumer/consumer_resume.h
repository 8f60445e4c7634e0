/* Ordered consumers and watchers resume behind the last sequence that they have seen. This moves
 * those that have seen writes which a restore or rescue has lost. It concerns only consumers that
 * the log does not keep. */
#pragma once

#include "jetstream/consumer/consumer_set.h"

/* For a new consumer, before it starts. */
void consumer_resume_after_jump(Consumer *consumer);
/* For those that came before the stream's newest jump was applied. O(consumers). */
void consumers_resume_after_jump(Stream *stream);
