/* A cluster restores a stream on one server, and adds its other replicas afterwards. Until a
 * majority of them votes, the stream takes no messages and its restore gets no answer. On the
 * stream's home. */
#pragma once

#include "jetstream/lifecycle/stream.h"

/* Sets stream->lacks_replicas by the assignment and the voters, so that a restart changes nothing.
 * Ends stream->replica_waits when they have come. */
void restored_stream_check(Stream *stream);
