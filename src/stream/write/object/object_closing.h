/* A bucket that is deleted only if it is empty takes no object between that check and its deletion,
 * from the S3 port or a NATS client.
 *
 * 1. Its leader finds it empty, and closes it in memory. Below RECOVERY_LEVEL the deletion follows.
 * 2. The catalog marks its config (S3_DELETING_KEY), which reaches the stream's log. No leader of a
 *    marked bucket stores a message.
 * 3. A leader that has the mark finds it empty again.
 * 4. The catalog deletes it, if it still has that mark.
 *
 * Only the catalog removes a mark, so its log decides between deletion and reopening. The bucket's
 * leader asks for that whenever it has a mark without having closed the bucket lately. */
#pragma once

#include "stream/message/stream_read.h"

/* The bucket was empty when its last sequence was last_seq. It is closed for the next 10 s, or
 * until the lead ends. False: a message has been stored since, or is on its way, and it stays open.
 */
bool object_store_close(Stream *stream, uint64_t last_seq);
/* The deletion has failed. */
void object_store_reopen(Stream *stream);
bool object_store_is_closed(const Stream *stream);

/* Empty: it has none, or is no bucket. */
Slice object_store_deletion_mark(const Stream *stream);
/* Any stream has started, or has a new config. */
void object_store_watch_mark(Stream *stream);
