/* What a replicated group adds to the log (journal/raft/replica.h).
 *
 * An entry of it has a term above 0. A record with term 0 and index 0 is a note: what this store
 * alone knows. It takes no index and is never sent. Notes are those below, and records that say
 * where others lie (RECORD_MOVED, RECORD_FRAME, RECORD_BLOB, RECORD_SHARED). Before a group was
 * replicated, its entries have term 0 and an index. */
#pragma once

#include <stddef.h>

#include "base/buf.h"
#include "store/format/record.h"

/* Record.flags of RECORD_REPLICA: what it says. */
typedef enum ReplicaNoteKind {
    /* The replica and the state that entries follow from here on: u64 replica | u64 term | u64 vote
     * | u64 commit | u64 index | u64 its term | for each member u64 replica, u64 flags. A
     * checkpoint has one for each replicated group. */
    REPLICA_NOTE_STATE = 1,
    REPLICA_NOTE_VOTE = 2, /* u64 term | u64 vote | u64 commit */
    REPLICA_NOTE_VOID = 3, /* u64 index: entries from it on, as they stand before this, are void */
} ReplicaNoteKind;

enum {
    REPLICA_MEMBER_LEARNER = 0x01, /* flags of a member */
    REPLICA_MEMBERS_MAX = 64,
};

typedef struct ReplicaNote {
    ReplicaNoteKind kind;
    uint64_t replica, term, vote, commit;
    uint64_t index, index_term; /* of the state; REPLICA_NOTE_VOID: index */
    size_t member_count;
    const char *members; /* borrowed; see replica_note_member */
} ReplicaNote;

/* False: it is none that this version understands. */
bool replica_note_read(const Record *record, ReplicaNote *out_note);
uint64_t replica_note_member(const ReplicaNote *note, size_t i, bool *out_is_learner);

/* The payload, appended to out; members of REPLICA_NOTE_STATE follow with replica_note_add_member.
 */
void replica_note_write(const ReplicaNote *note, Buf *out);
void replica_note_add_member(Buf *out, uint64_t replica, bool is_learner);

/* Record.flags of RECORD_MEMBERS, an entry: what happens to the replica that the payload names
 * (u64). Values as in journal/raft/consensus.h. */
enum { REPLICA_ADD_VOTER = 2, REPLICA_ADD_LEARNER = 3, REPLICA_REMOVE = 4 };

/* Record.flags of RECORD_SNAPSHOT: the payload is the group's state, with every entry up to the
 * index of the REPLICA_NOTE_STATE that follows. */
enum {
    REPLICA_SNAPSHOT_STATE = 1,
    REPLICA_SNAPSHOT_PART = 2, /* of a large state; subject: u64 offset in it */
};

/* Record.flags of a RECORD_REPLICA in checkpoints of releases that had no WITNESS file. The payload
 * is that file's list of peers (witness_file.h). */
enum { REPLICA_PEER_BLOCKS = 16 };
/* The log has such a note with whole PeerBlocks. No stream has its group, so a release that does
 * not know this note skips it like the record of a deleted stream. */
enum { REPLICA_PEERS_HEARD = 17, WITNESS_GROUP = INT32_MAX };

/* Whether a record of types RECORD_REPLICA to RECORD_SNAPSHOT is as this version writes it; true
 * for others. */
bool replica_record_is_good(const Record *record);
