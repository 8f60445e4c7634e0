/* This is what a group does for Raft's InstallSnapshot. A replica that lacks more
 * than the leader's log holds, or that is damaged, fetches a snapshot from the leader: first the
 * group's data, chunk by chunk, then the rest of its state (GroupOps.give and .take).
 *
 * The data replaces the old state in place. Meanwhile JournalGroup.snapshot_index is not 0, no
 * entry is applied, and nobody may read the group. Recovery replays nothing of a snapshot transfer:
 * checkpoints save its progress, and a checkpoint makes its end durable. */
#pragma once

#include "journal/journal.h"

/* A chunk ends with the message that takes it over this size: 256 KiB, or less with small
 * log segments. */
size_t journal_chunk_bytes(const Journal *journal);

typedef struct ReplicaSnapshotReader ReplicaSnapshotReader;

typedef struct ReplicaSnapshotOps {
    /* On the leader. */

    /* Opens a view of the data as it is now. position: what the follower's `position` returned. */
    ReplicaSnapshotReader *(*open)(JournalGroup *group, uint64_t position, Task *wake);
    /* Reads the next chunk, of any type but RECORD_SNAPSHOT; borrowed until the next call.
     * ERR_NOT_FOUND: that was all. ERR_AGAIN: wake runs when there is more. Any other error ends
     * the snapshot transfer. */
    Status (*read)(ReplicaSnapshotReader *reader, Record *out_chunk);
    void (*close)(ReplicaSnapshotReader *reader);

    /* On the follower. ERR_BUSY from these and from GroupOps.take: nothing changed, ask later. */

    /* How far its data goes; 0: it has none. */
    uint64_t (*position)(const JournalGroup *group);
    /* ERR_CORRUPT: its data has damage that only a snapshot from position 0 mends. */
    Status (*check)(JournalGroup *group);
    /* False: the first chunk does not show that the snapshot continues its data. */
    bool (*fits)(const JournalGroup *group, const Record *chunk);
    /* Chunks follow. With position 0 the group drops all of its data. */
    Status (*begin)(JournalGroup *group, uint64_t position);
    /* Stores a chunk, with one journal_note at most. ERR_AGAIN: call again in the next turn. */
    Status (*write)(JournalGroup *group, const Record *chunk);

    /* On any replica. */

    /* A hash of the applied state, equal on all replicas at one index. O(1). 0: unknown. */
    uint64_t (*digest)(const JournalGroup *group);
    /* Another replica called journal_tell. */
    void (*told)(JournalGroup *group, uint64_t from, const Record *record);
} ReplicaSnapshotOps;

/* A snapshot has stored or removed so many messages, which take memory until the next checkpoint.
 */
void journal_count_snapshot_messages(Journal *journal, uint64_t messages);

/* The log refused a note of ReplicaSnapshotOps.write: the snapshot transfer resumes from the
 * group's position. */
void journal_snapshot_failed(JournalGroup *group);

/* Sends a record to another replica of the group, or with 0 to all. It may be lost or doubled. */
void journal_tell(JournalGroup *group, uint64_t to, const Record *draft);

/* The group's data is beyond repair here: the replica fetches all of it again. why: static. */
void journal_want_whole_snapshot(JournalGroup *group, const char *why);

/* The replica neither votes nor leads, and waits for a snapshot. */
bool journal_is_damaged(const JournalGroup *group);
