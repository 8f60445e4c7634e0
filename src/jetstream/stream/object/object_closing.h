/* A bucket that is deleted only if it is empty takes no object between that check and its deletion,
 * from the S3 port or a NATS client. Only its leader knows of that. */
#pragma once

#include "jetstream/message/stream_read.h"

/* The bucket was empty when its last sequence was last_seq. It is closed for the next 10 s, or
 * until the lead ends. False: a message has been stored since, or is on its way, and it stays open.
 */
bool object_store_close(Stream *stream, uint64_t last_seq);
/* The deletion has failed. */
void object_store_reopen(Stream *stream);
bool object_store_is_closed(const Stream *stream);
