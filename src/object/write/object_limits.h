/* What the limits of a bucket mean for an object that is written to it. On the stream's home. */
#pragma once

#include "object/object.h"
#include "stream/message/stream_read.h"

/* Whether the bucket can hold the whole object. Under "discard old" the stream would accept it
 * anyway, and remove its first chunks. size, chunks: of the object; new_bytes: what is not stored
 * yet. */
ObjectResult object_limits_check(const Stream *stream, uint64_t size, uint64_t chunks,
                                 uint64_t new_bytes, size_t description_bytes);
/* Why chunks that were written are not there. */
ObjectResult object_limits_explain_loss(const Stream *stream);
/* The bucket removes messages by their age or order, so chunks can go before their description. */
bool object_limits_remove_chunks(const Stream *stream);
/* It does, or did after an object of that time was written. */
bool object_limits_may_have_ended(const Stream *stream, int64_t time_ns);
/* It has removed chunks of that object, which then counts as absent. info has its time. O(1). */
bool object_limits_have_ended(Stream *stream, const ObjectInfo *info);
/* The account has a limit that the leader checks before it proposes a write. */
bool object_limits_has_quota(const Stream *stream);
