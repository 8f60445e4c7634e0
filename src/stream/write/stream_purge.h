/* What a stream remembers of its purges. stream_propose.h asks for one. */
#pragma once

#include <stdint.h>

typedef struct Stream Stream;

/* It was the last sequence at the last purge of more than one subject. It is 0 if this server has
 * applied none since it has read the stream from a checkpoint or a snapshot. */
uint64_t stream_wide_purge_seq(const Stream *stream);
