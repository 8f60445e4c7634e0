/* A stream's messages in a snapshot (journal/raft/snapshot.h). A follower's position is its last
 * sequence. It keeps its messages up to there, less those that the leader has removed, and gets the
 * later ones.
 *
 * Chunks:
 *   RECORD_DELETE  payload: ranges to remove, each its first sequence and its length (packed.h).
 *                  subject: u64 sequence of the newest message that stays, or 0; time: its time.
 *                  With SNAPSHOT_ERASES the follower erases what it removes.
 *   RECORD_MOVED   messages (moved_entry.h), from place 0, so that recovery passes over the note.
 *                  subject: u64 sequence of the message before them, or the position.
 * A message is a plain RECORD_PUBLISH, however the leader stores it. One that the leader cannot
 * read is a RECORD_SKIP of the same size, with MsgSlot.size | is_tombstone << 32 as its index. */
#pragma once

#include "journal/raft/snapshot.h"
#include "stream/message/moved_entry.h"
#include "stream/message/stream_read.h"

/* A flag of removals: the stream has erased messages since the follower stored its last one, and
 * the leader does not know which. Earlier releases ignore it. */
enum { SNAPSHOT_ERASES = 0x01 };

/* stream_snapshot_read.c: ReplicaSnapshotOps.open, .read, .close. */
ReplicaSnapshotReader *stream_snapshot_open(JournalGroup *group, uint64_t position, Task *wake);
MUST_CHECK Status stream_snapshot_read(ReplicaSnapshotReader *reader, Record *out_chunk);
void stream_snapshot_close(ReplicaSnapshotReader *reader);
/* Adds a message to a chunk. */
void stream_snapshot_add(const Stream *stream, const StoredMsg *msg, MovedWriter *writer);

/* stream_snapshot_write.c */
/* Drops what write/ keeps beside the messages. ERR_BUSY: a checkpoint is saving the stream. */
MUST_CHECK Status stream_snapshot_reset(Stream *stream);
/* ReplicaSnapshotOps.write. */
MUST_CHECK Status stream_snapshot_write(JournalGroup *group, const Record *chunk);
/* Its note is durable. */
void stream_snapshot_apply(Stream *stream, const Record *note, LogPosition place);
/* Whether a record of another replica can be stored as a message. */
bool stream_snapshot_is_message(const Stream *stream, const Record *record);
/* The leader's state is loaded. */
void stream_snapshot_settle(Stream *stream);
/* ReplicaSnapshotOps.fits */
bool stream_snapshot_fits(const JournalGroup *group, const Record *chunk);
