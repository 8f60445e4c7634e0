/* The origin's check of a mirror or source that asks for its consumer: does this stream still have
 * the history that was copied? After a restore it may use the same sequences for other messages.
 *
 * The request names the last copied message in a header, which nats-server ignores:
 *   HW-Last-Copied: <sequence> at <its time in ns>
 *   HW-Last-Copied: <sequence> by <a time at or after its time>
 * The answer has the member "hw_history":
 *   "same"      beside the usual answer
 *   "behind"    the stream ends before that message, but may get it yet: ask again
 *   "diverged"  "hw_seq" and "hw_time" name the last message that both have; 0: none */
#pragma once

#include "stream/call/call.h"
#include "stream/message/stream_read.h"

#define HEADER_LAST_COPIED "HW-Last-Copied"

/* Also checks Nats-Stream-Identity. False: it has answered the call, and no consumer may be created
 * or reset. O(log messages). */
bool origin_check_admits(Stream *stream, ApiCall *call);
/* Adds "hw_history" to the answer of an admitted call that has the header. */
void origin_check_confirm(const ApiCall *call, Buf *out);
