/* When the leader removes chunks that no description names any more. */
#pragma once

#include "jetstream/message/stream_read.h"

/* Purges the chunks of nuid as soon as no reader and no consumer uses them. */
void object_chunks_release(Stream *stream, Slice nuid);
