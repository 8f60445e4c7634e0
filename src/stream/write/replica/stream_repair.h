/* Repair: a replica fetches the messages that its disk no longer gives from the other replicas, and
 * appends them anew. Gets wait for some seconds (Stream.is_repairing). Consumers wait until every
 * voter has answered (Stream.may_be_repaired), so they skip nothing that another replica has. The
 * next checkpoint makes a repair durable; a crash before it repeats it.
 *
 * Replicas tell each other (journal_tell):
 *   RECORD_SKIP   a request. payload: sequences (packed.h)
 *   RECORD_MOVED  the reply: those that the replica can read, as in stream_snapshot.h; empty if it
 * has none */
#pragma once

#include "stream/message/stream_read.h"

/* seq was found damaged; 0: any may be. Does nothing on a stream with one replica. */
void stream_repair_start(Stream *stream, uint64_t seq);
/* A replica that installs a snapshot cannot read from a damaged message when it expires. So that
 * time joins those that were given (stream_given_dues), which the state tells. Returns how many
 * have joined so far. O(times to live) after new damage, else O(1). */
uint64_t stream_repair_keep_dues(Stream *stream);
/* The other replicas have a quorum without this one. */
bool stream_repair_may_want_snapshot(const Stream *stream);
/* The index is damaged: the replica fetches a whole snapshot, if stream_repair_may_want_snapshot.
 * why: static. */
void stream_repair_all(Stream *stream, const char *why);
/* After stream_settle_places. ERR_CORRUPT: messages are lost in a way that only stream_repair_all
 * mends. ERR_BUSY: the search of a long index goes on in later turns; ask again. */
MUST_CHECK Status stream_repair_check(Stream *stream);
/* This runs that search in one piece, before the replica takes part in anything. It calls
 * stream_repair_all, unless the replica is damaged already. */
void stream_repair_after_recovery(Stream *stream);
/* Repairs ask these replicas too, though they are no members: the survivors of a rescue. */
void stream_repair_set_survivors(Stream *stream, const uint64_t *survivors, size_t count);
/* For a leader whose stream is about to lose replicas, while these still have their data: reads all
 * messages, and repairs the damaged ones. Ask again until it returns true. It waits for a replica
 * that does not answer, and for a disk that refuses a read. round: a number that is not 0; with
 * another one it starts over. */
bool stream_repair_verify(Stream *stream, uint64_t round);
/* Messages were repaired since the last call. */
bool stream_repair_take_news(Stream *stream);
void stream_repair_free(Stream *stream);

/* ReplicaSnapshotOps.told */
void stream_repair_on_told(JournalGroup *group, uint64_t from, const Record *record);
/* Its note is durable; with place 0 the log refused it. */
void stream_repair_apply(Stream *stream, const Record *note, LogPosition place);
