/* The answer to STREAM.MSG.GET: a stored message as JSON. A turn encodes only a few large messages,
 * as it answers only a few lists, and only a part of a huge one. */
#pragma once

#include "stream/call/call.h"
#include "stream/message/stream_read.h"

/* False: message seq is large, and this turn has done enough. */
bool msg_answer_takes_turn(const ApiCall *call, const Stream *stream, uint64_t seq);
/* Takes call and msg. */
void msg_answer_send(ApiCall *call, Stream *stream, const StoredMsg *msg, bool no_hdr);
