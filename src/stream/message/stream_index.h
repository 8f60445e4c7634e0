/* Uses a stream's index without waiting for the disk. An operation first tries its look-ups. If a
 * block is missing, another thread reads it, and the operation waits and tries again. Nothing pins
 * the blocks, so a try counts only for the current turn. */
#pragma once

#include "store/index_file/index_try.h"
#include "stream/message/stream_read.h"

/* Runs lookups, by the rules of index_try.h. False: they have missed a block, which is being read.
 */
bool stream_index_try(Stream *stream, IndexLookups *lookups, void *cookie);

/* Tries the message's slot and its subject. True also if it is not stored. */
bool stream_index_has_message(Stream *stream, uint64_t seq);
/* This tries one of many ascending sequences. *last_page is 0 at first. */
bool stream_index_has_next(Stream *stream, uint64_t seq, uint64_t *last_page);
/* Tries the subject, its last message, and what the removal of its oldest ones needs. */
bool stream_index_has_subject(Stream *stream, Slice subject, unsigned oldest);

/* Right after a try has failed: ends the wait when it is worth trying again, in a later turn. */
void stream_index_wait(Stream *stream, Wait *wait);
/* After a step that may have ended at a failed try: that wait, or one for the next turn. */
void stream_index_wait_for_step(Stream *stream, Wait *wait);
/* Takes the result of the tries for an entry, or for a step of it. False: the stream's entries wait
 * for the disk. One whose blocks do not fit into the cache together goes on in the end, and blocks.
 */
bool stream_index_may_apply(Stream *stream, bool has_blocks);

/* Stops the stream if one of its files is lost. True: it is stopped. */
bool stream_index_check_loss(Stream *stream);
static inline bool stream_index_is_lost(const Stream *stream) {
    return stream->group.offline == OFFLINE_INDEX_UNREADABLE;
}
