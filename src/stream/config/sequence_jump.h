/* Which streams skip the sequences of lost writes after a restore or rescue. */
#pragma once

#include "stream/config/stream_config.h"

#define SEQUENCE_JUMP_KEY "holdwater.sequence_jump"

/* Buckets, object stores, work queues and interest streams, unless the metadata decides. A mirror
 * never does: it has its origin's sequences. */
bool sequence_jump_is_wanted(const StreamConfig *config);
/* New writes may get the sequences of lost ones. is_supported: the cluster's level allows jumps. */
bool sequences_are_reused(const StreamConfig *config, bool is_supported);
