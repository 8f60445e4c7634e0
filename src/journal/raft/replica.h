/* Replicas: groups that several servers keep. The same journal orders them, with the consensus
 * engine (consensus.h) and a wire to the other servers.
 *
 * The leader appends with journal_append. A replica applies an entry when it is durable here and on
 * a majority: the leader with its context, the followers without. A follower's append is refused
 * (ERR_LEAD_LOST), and so is what a leader had in flight when it lost the lead. A refused record
 * with index 0 was never written, so the caller may try it at another server.
 *
 * A replica gets a snapshot (snapshot.h) when it is damaged, or lacks entries that the leader's log
 * no longer has.
 *
 * All functions run on the group's home. */
#pragma once

#include "journal/journal.h"
#include "journal/raft/consensus.h"

/* How a replica begins. Ids of replicas are never 0 and never used again. */
typedef struct ReplicaSetup {
    uint64_t replica;
    /* The founders, this replica among them, which all begin with the same state. None: this
     * replica joins, and the leader tells it the members. */
    ConsensusMembers members;
    uint64_t index; /* of that state, where theirs differed; not below the group's own. 0: that */
    bool stands_first; /* stands for election soon; the others wait for a while */
    /* Recovery has found no replica, so the caller creates it again. If the log has damage, the
     * replica may have existed and voted: it then counts as damaged. */
    bool is_repeat;
    bool has_forgotten; /* the store is known to have had this replica */
    bool is_later;      /* this store may hold records of an earlier replica of the group */
    uint64_t term;      /* of a group that is bootstrapped anew; else 0 */
} ReplicaSetup;

/* Makes a registered group replicated, beginning with its state as it is. No entry may be in flight
 * (journal_pause). The group leads when ops->lead says so, also as its only member.
 * ERR_UNSUPPORTED: the build has no engine, or the group is in memory.
 *
 * The replica becomes durable some time later. If recovery finds the group without one
 * (journal_replica is 0), the caller repeats this call: no other server has heard of the replica
 * then. */
MUST_CHECK Status journal_replicate(Journal *journal, JournalGroup *group,
                                    const ReplicaSetup *setup);

/* The replica that leads as far as is known here; 0: none, or the group has one replica. */
uint64_t journal_leader(const JournalGroup *group);
/* The term of the leader, or of the last election that is known here; 0 when unreplicated. */
uint64_t journal_term(const JournalGroup *group);
/* It may lack commits of the leader, which the caller knows to be on that server in that term (0:
 * unknown): the leader has announced some that are not applied here, is new, or is there and this
 * replica does not hear it. */
bool journal_is_behind(const JournalGroup *group, uint32_t leader_server, uint64_t leader_term);
/* If this follower is behind, then only by the commits that were announced to it. */
bool journal_hears_commits(const JournalGroup *group);
/* A third server has said that the entry is committed. It counts like a commit notice. */
void journal_note_commit(JournalGroup *group, uint64_t index);
/* It has yet to apply entries that the start found in the log. The log does not say which of them
 * were committed, so the state may be older than the one that clients saw before a crash. */
bool journal_is_reapplying(const JournalGroup *group);
/* A client reads from this replica: for a while its leader keeps it as fresh as it can. */
void journal_note_reader(JournalGroup *group);
/* The replicated groups of this worker that are not quiescent; all that are damaged or have no
 * leader are among them. each must not remove a group. */
void journal_each_awake(Journal *journal, void (*each)(JournalGroup *group, void *cookie),
                        void *cookie);
/* The id of this server's replica; 0 when unreplicated. */
uint64_t journal_replica(const JournalGroup *group);
/* Lists the members as of the applied state, at most max; returns how many there are. */
size_t journal_members(const JournalGroup *group, ConsensusMember *list, size_t max);

/* This lists the members with the progress of each. Only the leader knows that: a follower reports
 * all as active while it knows a leader. */
size_t journal_progress(const JournalGroup *group, ConsensusProgress *list, size_t max);

/* For the leader; statuses are those of consensus_change and consensus_transfer. A change is done
 * when journal_members has it. While the lead is given away, entries are
 * refused as if it were lost: pause the group first, and keep it so while it is transferring. */
MUST_CHECK Status journal_change_member(Journal *journal, JournalGroup *group, EntryKind kind,
                                        uint64_t replica);
MUST_CHECK Status journal_transfer(Journal *journal, JournalGroup *group, uint64_t to);
/* A leader becomes a follower at once, without a successor. Harmless on any other replica. */
void journal_resign(JournalGroup *group);
/* The engine has yet to give the transfer up. It counts ticks, which stop with the process. */
bool journal_is_transferring(const JournalGroup *group);

/* This server could not serve the group. Its replica says so to the leader, and stands for election
 * only when the others have failed to elect for some seconds: it may have entries that they lack.
 * The catalog's replica stands as ever. The group need not be replicated yet. */
void journal_set_reluctant(JournalGroup *group, bool is_reluctant);

/* All replicas of this worker stand for election as late as reluctant ones. Quiescent ones stay so.
 */
void journal_set_slow_disk(Journal *journal, bool is_slow);
/* Has the disk show how fast it is (LogStats): the replica writes its term and vote again. It does
 * nothing while it has other writes under way, has no leader, or is receiving a snapshot. */
void journal_probe_disk(JournalGroup *group);

/* A linearizable read: it must see all that was acknowledged before it. */
typedef struct JournalRead JournalRead;
struct JournalRead {
    Link link;                        /* link_init it; listed until ready */
    void (*ready)(JournalRead *read); /* what was committed when this was asked is applied */
    uint64_t request, index;          /* private */
};
/* Calls read->ready: at once when unreplicated, else when a majority has confirmed the read index.
 * The journal repeats the question until then; list_remove(&read->link) cancels the read. */
void journal_confirm(Journal *journal, JournalGroup *group, JournalRead *read);

/* Whole records, one behind the other; bytes lie in owner. */
typedef struct RecordSpan {
    Slice bytes;
    Shared *owner;
} RecordSpan;

/* ConsensusMessage.asker of a heartbeat that announces a commit. The wire delivers it before any
 * later answer of the group to a client of that server. */
#define REPLICA_NOTICE (UINT64_MAX - 1)

/* Carries messages to other replicas. It may lose, repeat or delay them. */
typedef struct ReplicaWire {
    void *cookie;
    /* In the submit step. All is borrowed for the call; the spans have the records of the
     * message->count entries, which go with it whole. Messages without entries may have one
     * record, and members. One that is not urgent may wait a few milliseconds for others. */
    void (*send)(void *cookie, uint32_t group, const ConsensusMessage *message,
                 const RecordSpan *records, size_t count, bool is_urgent);
    /* The epoch of a server (the upper half of its replicas' ids). 0: the server is away. Else a
     * number that changes whenever messages may have been lost. NULL: no group is ever quiescent.
     */
    uint64_t (*epoch)(void *cookie, uint32_t server);
    /* False: a link to another server is being made. Else so many servers are known to be down, as
     * a dial was refused or has timed out. The answer is as of the previous call. NULL: a server
     * that is away is down. */
    bool (*count_down)(void *cookie, unsigned *out_count);
    /* The name of another server, for the log; empty when it is not known. May be NULL. */
    Slice (*name)(void *cookie, uint32_t server);
    /* The round trip to a server; with 0, to the furthest. 0: it is not known. May be NULL. */
    uint64_t (*rtt_ns)(void *cookie, uint32_t server);
    /* Whether send_bulk reaches the server. NULL: it reaches none. */
    bool (*has_bulk_lane)(void *cookie, uint32_t server, bool only_if_far);
    /* As send, by a way that holds no other message up. Returns a size, which the wire later gives
     * to journal_on_bulk_taken: when that way has room for more, or the message is lost. */
    size_t (*send_bulk)(void *cookie, uint32_t group, const ConsensusMessage *message,
                        const RecordSpan *records, size_t count);
} ReplicaWire;
/* Sets this worker's wire, and keeps the pointer. Without one the journal sends nothing. */
void journal_set_wire(Journal *journal, const ReplicaWire *wire);
/* The wire calls this when an epoch has changed. An idle worker would notice within a second. */
void journal_tick_soon(Journal *journal);
void journal_on_bulk_taken(Journal *journal, uint32_t server, size_t bytes);

/* The round trip to the furthest server, a second at most. 0 without one, or without a journal. */
uint64_t journal_rtt_ns(const Journal *journal);
/* Waits for a change of leader grow by so many of these: for the last commit, the vote, the first
 * commit of the next leader and the news of it, with some to spare. */
enum { ELECTION_ROUND_TRIPS = 8 };

/* Takes a message from the wire, and fills in message->entries from records, which it borrows for
 * the call. It ignores broken messages and those of unknown groups. */
void replica_receive(Journal *journal, uint32_t group, const ConsensusMessage *message,
                     Slice records);
