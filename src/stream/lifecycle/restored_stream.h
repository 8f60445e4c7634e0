/* A cluster restores a stream on one server, and adds its other replicas afterwards. Until a
 * majority of them votes, the stream takes no messages and its restore gets no answer.
 * Assignment.is_restored keeps that over a restart or an election. On the stream's home. */
#pragma once

#include "stream/lifecycle/stream_lifecycle.h"

/* The archive is read, and the stream has got its name. */
void restored_stream_begin(Stream *stream);
/* Sets stream->lacks_replicas by the voters, and ends stream->replica_waits when they have come. */
void restored_stream_check(Stream *stream);
