/* Replicas: groups that several servers keep. The same journal orders them, with the consensus
 * engine (consensus.h) and a wire to the others.
 *
 * Who leads appends, by journal_append as ever. An entry is applied when it is durable here and on
 * a majority: on the leader with its context, on the others without. Who does not lead is refused
 * (ERR_LEAD_LOST), and so is what the leader had under way when it lost the lead. A refused
 * record with index 0 was never written, so it may be tried again elsewhere.
 *
 * A replica that lacks more than the log of the others still has gets a snapshot, and so does
 * a damaged one (fill.h).
 *
 * All on the group's home. */
#pragma once

#include "journal/consensus.h"
#include "journal/journal.h"

/* How a replica begins. Ids of replicas are never 0 and never used again. */
typedef struct ReplicaSetup {
    uint64_t replica;
    /* Those that begin with the same state, this one among them; none: the others know of this one
     * and tell it. */
    ConsensusMembers members;
    uint64_t index; /* of that state, where theirs differed; not below the group's own. 0: that */
    bool stands_first; /* asks for the lead soon; the others wait for a while */
    /* At a start that found none. Of a log with damage it may have lost all that it said: then it
     * is damaged. */
    bool is_repeat;
    bool has_forgotten; /* the store is known to have had this replica */
    bool is_later;      /* this store may hold records of an earlier replica of the group */
    uint64_t term;      /* of a group that is founded anew; else 0 */
} ReplicaSetup;

/* From now on the group is replicated: entries follow its state as it is. Nothing of it is in
 * flight (journal_pause), and it is registered. It leads when ops->lead says so, also when it is
 * its only member. ERR_UNSUPPORTED: a build without the engine, or a group in memory.
 *
 * It is durable some time later. A start that finds the group without (journal_replica is 0) asks
 * once more in the same way: then nothing of the replica was durable, and nobody has heard of it.
 */
MUST_CHECK Status journal_replicate(Journal *journal, JournalGroup *group,
                                    const ReplicaSetup *setup);

/* The replica that leads as far as is known here; 0: none, or the group has one replica. */
uint64_t journal_leader(const JournalGroup *group);
/* Of whoever leads, or of the last election that is known here; 0 with one replica. */
uint64_t journal_term(const JournalGroup *group);
/* Its leader has announced commits that are not applied here. */
bool journal_is_behind(const JournalGroup *group);
/* A client reads from this replica: for a while its leader keeps it as fresh as it can. */
void journal_note_reader(JournalGroup *group);
/* The replicated groups of this worker that are not quiet; all that are damaged or have no leader
 * are among them. each must not remove a group. */
void journal_each_awake(Journal *journal, void (*each)(JournalGroup *group, void *cookie),
                        void *cookie);
/* Of a replicated group: its own id; else 0. */
uint64_t journal_replica(const JournalGroup *group);
/* As of what is applied, at most max; returns how many there are. */
size_t journal_members(const JournalGroup *group, ConsensusMember *list, size_t max);

/* The same with how far each is, when this one leads. Else all are taken for active as long as a
 * leader is known. */
size_t journal_progress(const JournalGroup *group, ConsensusProgress *list, size_t max);

/* For the leader; statuses are those of consensus_change and consensus_transfer. A change is done
 * when journal_members has it: ops->members tells. While the lead is given away, entries are
 * refused: pause the group first. */
MUST_CHECK Status journal_change_member(Journal *journal, JournalGroup *group, EntryKind kind,
                                        uint64_t replica);
MUST_CHECK Status journal_transfer(Journal *journal, JournalGroup *group, uint64_t to);

/* Whoever reads what must not be older than what was acknowledged before. */
typedef struct JournalRead JournalRead;
struct JournalRead {
    Link link;                        /* link_init it; listed until ready */
    void (*ready)(JournalRead *read); /* what was committed when this was asked is applied */
    uint64_t request, index;          /* private */
};
/* With one replica ready is called at once. Else when a majority has answered: asked again as long
 * as nobody does; list_remove(&read->link) gives it up. */
void journal_confirm(Journal *journal, JournalGroup *group, JournalRead *read);

/* Whole records, one behind the other; bytes lie in owner. */
typedef struct RecordSpan {
    Slice bytes;
    Shared *owner;
} RecordSpan;

/* The asker of a heartbeat that announces a commit. The wire delivers it before any answer that the
 * group gives to a client of that server afterwards. */
#define REPLICA_NOTICE (UINT64_MAX - 1)

/* Brings messages to the replica that they are to. They may be lost, doubled, late. */
typedef struct ReplicaWire {
    void *cookie;
    /* In the submit step. All is borrowed for the call; the spans have the records of the
     * message->count entries, which go with it whole. Messages without entries may have one
     * record, and members. One that is not urgent may wait a few milliseconds for others. */
    void (*send)(void *cookie, uint32_t group, const ConsensusMessage *message,
                 const RecordSpan *records, size_t count, bool is_urgent);
    /* Of the server whose number is the upper half of its replicas' ids. 0: it is away; else a
     * number that changes whenever messages may have been lost. NULL: no group is ever quiet. */
    uint64_t (*epoch)(void *cookie, uint32_t server);
} ReplicaWire;
/* Of this worker; kept. Without one nothing is sent. */
void journal_set_wire(Journal *journal, const ReplicaWire *wire);

/* What the other side was given to send; message->entries are filled in here. Unknown groups and
 * broken messages are passed over. records is borrowed for the call. */
void replica_receive(Journal *journal, uint32_t group, const ConsensusMessage *message,
                     Slice records);
