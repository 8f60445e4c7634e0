/* Chunks of objects that the leader publishes itself. They take the path of a client's publish, so
 * large ones are deduplicated. Nobody is answered: the caller counts what was stored. */
#pragma once

#include "stream/call/api_error.h"
#include "stream/message/stream_read.h"

/* Proposes the chunk, unless it fails. The stream may still refuse it when it is applied. */
ApiError chunk_publish(Stream *stream, Slice subject, Slice payload);
/* The chunks of subject that are proposed and not applied yet. */
uint64_t chunk_publish_in_flight(const Stream *stream, Slice subject);
