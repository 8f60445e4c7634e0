/* Consensus: the Raft engine of one group's replicas. It knows only numbers: the term of each
 * index, and how far each member's log goes. The host (journal/raft/replica.c) keeps the bytes of
 * the entries.
 *
 * The engine has no thread, clock, file, socket or random source, so the calls alone decide what it
 * does. A Consensus belongs to one worker. Both sides borrow pointers for the call only. A call
 * only changes the engine's state; consensus_pump then calls the ops with what follows from it. An
 * op must not call its engine.
 *
 * Any call may return ERR_CORRUPT: this replica contradicts itself or the others, for example
 * because its disk lost what it had acknowledged. From then on every call but consensus_why and
 * consensus_close fails so. Other groups go on.
 *
 * A build without Rust (meson option "clusters") has consensus_none.c instead: consensus_open
 * returns ERR_UNSUPPORTED. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/status.h"

typedef struct Consensus Consensus;

/* The id of a replica is never 0 and never used again. A new group begins at this index and term,
 * or at higher ones. */
enum { CONSENSUS_BOOTSTRAP_INDEX = 5, CONSENSUS_BOOTSTRAP_TERM = 5 };

typedef struct ConsensusMember {
    uint64_t replica;
    bool is_learner; /* receives all entries, but has no vote */
} ConsensusMember;
typedef struct ConsensusMembers {
    const ConsensusMember *list; /* in any order */
    size_t count;
} ConsensusMembers;

/* The metadata of a snapshot: its last entry and the members then. The group keeps the data. */
typedef struct ConsensusState {
    uint64_t index, term;
    ConsensusMembers members;
} ConsensusState;

/* Values are those of RECORD_MEMBERS in the log: they stay. */
typedef enum EntryKind {
    ENTRY_PLAIN = 0, /* any record of the group */
    ENTRY_FIRST = 1, /* RECORD_FIRST: a leader's first entry; `append` asks for it */
    /* RECORD_MEMBERS: one change of one member. The host writes it when `append` names it. */
    ENTRY_ADD_VOTER = 2, /* or a learner gets a vote */
    ENTRY_ADD_LEARNER = 3,
    ENTRY_REMOVE = 4,
} EntryKind;

typedef struct ConsensusEntry {
    uint64_t term;
    uint64_t replica; /* of changes of members, else 0 */
    EntryKind kind;
} ConsensusEntry;

typedef struct ConsensusChange { /* of members, in the log */
    uint64_t index;
    ConsensusEntry entry;
} ConsensusChange;

/* On the wire: the values stay. */
typedef enum ConsensusMessageType {
    CONSENSUS_APPEND = 1, /* entries after `index`, or only the commit */
    CONSENSUS_APPEND_REPLY = 2,
    CONSENSUS_HEARTBEAT = 3,
    CONSENSUS_HEARTBEAT_REPLY = 4,
    CONSENSUS_PREVOTE = 5, /* asks whether the receiver would vote */
    CONSENSUS_PREVOTE_REPLY = 6,
    CONSENSUS_VOTE = 7,
    CONSENSUS_VOTE_REPLY = 8,
    CONSENSUS_TIMEOUT_NOW = 9, /* the receiver shall lead */
    CONSENSUS_READ_INDEX = 10, /* consensus_confirm of a follower */
    CONSENSUS_READ_INDEX_REPLY = 11,
    CONSENSUS_SNAPSHOT = 12, /* the receiver needs entries that the log no longer has */
} ConsensusMessageType;

/* A message of Raft. Fields that its type does not use are 0. */
typedef struct ConsensusMessage {
    ConsensusMessageType type;
    bool is_rejected; /* replies */
    /* CONSENSUS_VOTE: the leader is transferring its lead. Heartbeats: see replica_quiescence.h.
     * Append replies: see replica_urgency.c. */
    bool is_forced;
    uint64_t from, to, term;
    uint64_t index, index_term; /* the entry before an append; a candidate's last; the snapshot's */
    uint64_t commit, commit_term;
    uint64_t hint;           /* a rejected append: where to try next */
    uint64_t asker, request; /* consensus_confirm: whose, and which */
    /* CONSENSUS_APPEND: the entries from index + 1 on. The host fills this in from the records that
     * it has received. It is NULL in `send`: the host sends the records themselves. */
    const ConsensusEntry *entries;
    size_t count;
    ConsensusMembers members; /* CONSENSUS_SNAPSHOT: as of index */
} ConsensusMessage;

typedef enum ConsensusRole {
    CONSENSUS_FOLLOWER = 0, /* learners too */
    CONSENSUS_CANDIDATE = 1,
    CONSENSUS_LEADER = 2,
} ConsensusRole;

/* What the engine needs of its host. `cookie` is consensus_open's. */
typedef struct ConsensusOps {
    /* Any call of the engine may ask these four about the host's log. */

    /* The lowest index that the host can still send; the last one + 1 when there is none. It only
     * grows, at most to 1 above what is committed and applied here. */
    uint64_t (*first)(void *cookie);
    /* The term of an index, from first() - 1 to the last that `append` named. */
    uint64_t (*term)(void *cookie, uint64_t index);
    /* The last index of [first, last] that the host can send now; about 1 MiB at a time. 0: the
     * host is reading the records, and will call consensus_fetched. The engine does not ask this
     * for entries that are new in the same pump: the host sends all of those. */
    uint64_t (*sendable)(void *cookie, uint64_t first, uint64_t last);
    /* A follower needs a snapshot. True: the host has one up to out_state->index, which is not
     * below first() - 1. False: not now; the engine asks again. */
    bool (*snapshot)(void *cookie, uint64_t to, ConsensusState *out_state);

    /* Only consensus_pump calls the following. The host writes to its log in the order of these
     * calls. */

    /* The role or the leader has changed; leader 0: none is known. A new leader may serve clients
     * only when it has applied the ENTRY_FIRST that follows. */
    void (*role)(void *cookie, ConsensusRole role, uint64_t leader, uint64_t term);
    /* The host writes Raft's hard state as a note, which the pump's sync id covers. The engine
     * calls this for each new term or vote, and before each change of members: commit tells a
     * restart which earlier changes count. */
    void (*vote)(void *cookie, uint64_t term, uint64_t vote, uint64_t commit);
    /* The host replaces its state with the snapshot that it gave to consensus_receive, and writes a
     * note of that. The log begins anew behind the snapshot. */
    void (*install)(void *cookie, const ConsensusState *state);
    /* The host writes the entries from `first` on, which the pump's sync id covers. If its log has
     * that index already, it first writes a note that makes all entries from there on void.
     * is_received: the records are in the message last given to consensus_receive. Else this
     * replica leads, or has just stopped to: the host has written the ENTRY_PLAIN ones already, and
     * writes the others now. */
    void (*append)(void *cookie, uint64_t first, const ConsensusEntry *entries, size_t count,
                   bool is_received);
    /* The host may send it at once. The network may lose, repeat, delay or reorder it. */
    void (*send)(void *cookie, const ConsensusMessage *message);
    /* Entries up to index are committed, and durable here. The host applies them in order, and
     * skips those that its state has. */
    void (*commit)(void *cookie, uint64_t index);
    /* The read index of a consensus_confirm: a state that has applied it has all that was
     * acknowledged before the request. */
    void (*confirmed)(void *cookie, uint64_t request, uint64_t index);
} ConsensusOps;

/* What recovery has found of a replica. A founder has CONSENSUS_BOOTSTRAP_INDEX and _TERM (or
 * higher ones, when the group was unreplicated before) in all of term, commit, last and state, and
 * vote 0. A replica that joins has 0 everywhere and no members: the leader sends it a snapshot.
 *
 * term, vote and commit are those of the last `vote` note. A checkpoint has them too, but with the
 * index of its state as commit, as the note may not have been durable; then notes of lower terms do
 * not count. A snapshot may be of a newer term than the note: then term is the snapshot's, and vote
 * 0. */
typedef struct ConsensusSetup {
    uint64_t replica; /* this one */
    uint64_t term, vote, commit;
    uint64_t last;                  /* of the tail that is durable */
    ConsensusState state;           /* the last applied entry; members as of it */
    const ConsensusChange *changes; /* in the tail, in order; those that the state has are passed
                                       over */
    size_t change_count;
    uint64_t seed;                            /* of election time-outs */
    uint32_t election_ticks, heartbeat_ticks; /* without a leader for 1 to 2 times the first: an
                                                election. 0: 10 and 1 */
    bool host_tells_commits; /* a leader sends no append that has nothing but a new commit */
} ConsensusSetup;

/* False: this server cannot replicate. */
bool consensus_is_built(void);

/* Opens the engine as a follower without a leader. It keeps ops and cookie. ERR_UNSUPPORTED: the
 * build has no engine. ERR_CORRUPT: the disk must have lost something (a commit above the last
 * entry, a term below that entry's); *out_consensus is set, for consensus_why. */
MUST_CHECK Status consensus_open(const ConsensusSetup *setup, const ConsensusOps *ops, void *cookie,
                                 Consensus **out_consensus);
void consensus_close(Consensus *consensus); /* NULL is fine */

/* The host calls it about every 100 ms. It may leave ticks out while the group is quiescent
 * (ConsensusView), but not during a transfer of the lead. */
MUST_CHECK Status consensus_tick(Consensus *consensus);

/* Gives the engine a message. It ignores late ones and those of strangers. ERR_SYNTAX: no replica
 * sends such a message. ERR_BUSY: nothing has happened, as the host must pump between two messages
 * with entries or a snapshot.
 *
 * CONSENSUS_SNAPSHOT: the host has received a snapshot with that index, term and members. The
 * engine calls `install`, unless the replica has those entries itself. */
MUST_CHECK Status consensus_receive(Consensus *consensus, const ConsensusMessage *message);

/* The leader has written `count` ENTRY_PLAIN records of its term behind its last entry. The host
 * says so before any other call. ERR_CLOSED: the replica does not lead, or is transferring the
 * lead, so these entries do not exist (see `takes`). */
MUST_CHECK Status consensus_propose(Consensus *consensus, size_t count);

/* Calls the ops with what the calls since the last pump led to. *out_sync_id is not 0 when the host
 * has to sync its log; it then calls consensus_synced. Cheap when there is nothing to do. */
MUST_CHECK Status consensus_pump(Consensus *consensus, uint64_t *out_sync_id);

/* All that the host wrote up to the pump of that sync id is durable. Pump afterwards: replies were
 * waiting for it. When a write fails, the host closes the engine and opens it anew from what is
 * durable. */
MUST_CHECK Status consensus_synced(Consensus *consensus, uint64_t sync_id);

/* `sendable` said 0, and now has more. */
MUST_CHECK Status consensus_fetched(Consensus *consensus);

/* Asks for a read index: one for all reads of a turn. Any member may ask. `confirmed` may never
 * come (the leader changed, a message was lost), so the host asks again under a new number after a
 * time-out. */
MUST_CHECK Status consensus_confirm(Consensus *consensus, uint64_t request);

/* Leader: a change of one member, which gets the next index: consensus_pump before anything else is
 * written. ERR_BUSY: another change is not applied yet. ERR_DENIED: it would leave no voter, or it
 * takes the vote of the leader itself: transfer first. ERR_EXISTS: it is so already. ERR_CLOSED: it
 * does not lead. */
MUST_CHECK Status consensus_change(Consensus *consensus, EntryKind kind, uint64_t replica);

/* Leader: transfers the lead. The host writes nothing until `role` names another leader, or until
 * `takes` is true again because the transfer has failed. ERR_NOT_FOUND: `to` is no voter.
 * ERR_CLOSED: it does not lead. */
MUST_CHECK Status consensus_transfer(Consensus *consensus, uint64_t to);

/* Leader: reports the end of the snapshot transfer that its CONSENSUS_SNAPSHOT began. The follower
 * gets nothing until then, so the host must call this, after a time-out at the latest. */
MUST_CHECK Status consensus_report_snapshot(Consensus *consensus, uint64_t replica, bool is_whole);

/* The host has dropped messages to that replica: the engine probes it before it sends more. */
MUST_CHECK Status consensus_unreachable(Consensus *consensus, uint64_t replica);

/* Leader: a paced replica gets entries only by consensus_send_append, and as probes. That lasts
 * until the end of the term at most. */
MUST_CHECK Status consensus_set_paced(Consensus *consensus, uint64_t replica, bool is_paced);

/* Leader: the next pump sends one append to a paced replica, unless that is being probed, or has
 * many to answer. may_be_empty: also if it was sent all entries; its reply then shows whether some
 * were lost. */
MUST_CHECK Status consensus_send_append(Consensus *consensus, uint64_t replica, bool may_be_empty,
                                        bool *out_has_entries);

/* The server of that replica is gone. If the replica led, this one stands for election within a few
 * ticks. */
MUST_CHECK Status consensus_gone(Consensus *consensus, uint64_t replica);

/* Leader: the servers of a majority are gone. It becomes a follower without a leader. */
MUST_CHECK Status consensus_resign(Consensus *consensus);

typedef struct ConsensusView {
    ConsensusRole role;
    bool takes;        /* the host may write and propose records */
    bool is_quiescent; /* leader: all members have all entries, and know that they are committed.
                      Follower: all that it has is committed, and there is a leader */
    bool has_one_voter;
    uint64_t leader, term, last, commit;
} ConsensusView;
/* As of the calls made, pumped or not. All 0 for a damaged one. */
void consensus_view(const Consensus *consensus, ConsensusView *out_view);

typedef struct ConsensusProgress {
    uint64_t replica;
    uint64_t durable; /* index up to which it has everything */
    bool is_learner;
    bool is_active;     /* it has answered lately */
    bool needs_a_state; /* it waits for a snapshot */
} ConsensusProgress;
/* Leader: of all members, itself included, at most max; returns how many there are. Else 0. */
size_t consensus_progress(const Consensus *consensus, ConsensusProgress *out_list, size_t max);

/* Why it is damaged, for the log; "" when it is not. Borrowed until the next call. */
const char *consensus_why(const Consensus *consensus);
