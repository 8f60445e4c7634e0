/* Large gets wait while too many answers are on their way for the server's memory. Later gets may
 * overtake them. With ample memory one waits only briefly, while another worker is behind. */
#pragma once

#include "stream/message/stream_read.h"

/* True: message seq is large, and its answer to reply has to wait. */
bool large_get_must_wait(Stream *stream, uint64_t seq, Slice reply);
/* Ends the wait after a few milliseconds; the get then asks again. */
void large_get_wait(Stream *stream, Wait *wait);
/* A get is answered with msg. */
void large_get_count(Stream *stream, const StoredMsg *msg);
