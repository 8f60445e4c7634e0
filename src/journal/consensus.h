/* Consensus: the Raft engine of one group's replicas. It orders numbers: which index has which
 * term, and who has what. The bytes of entries are the host's (journal/replica.c).
 *
 * Behind this header is no thread, clock, file, socket or random source: what it does follows from
 * the calls. A Consensus belongs to one worker. Pointers given either way are borrowed for the
 * call. Calls only change the engine's state; what follows from them is handed out by
 * consensus_pump. Ops must not call the engine that calls them.
 *
 * Any call may return ERR_CORRUPT: this replica contradicts itself or the others, for example since
 * its disk lost what it had acknowledged. From then on each call does: the replica takes part in
 * nothing, only consensus_why and consensus_close are left. Other groups go on.
 *
 * A build without Rust (meson option "clusters") has consensus_none.c instead: consensus_open
 * returns ERR_UNSUPPORTED. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/status.h"

typedef struct Consensus Consensus;

/* Replicas have ids that are never 0 and never used again: one that forgot anything comes back
 * under another. Indexes and terms of founded groups begin at this, never lower. */
enum { CONSENSUS_FOUNDING_INDEX = 5, CONSENSUS_FOUNDING_TERM = 5 };

typedef struct ConsensusMember {
    uint64_t replica;
    bool is_learner; /* gets everything, has no vote */
} ConsensusMember;
typedef struct ConsensusMembers {
    const ConsensusMember *list; /* in any order */
    size_t count;
} ConsensusMembers;

/* What entries up to index led to; what is in it is the group's. */
typedef struct ConsensusState {
    uint64_t index, term;
    ConsensusMembers members;
} ConsensusState;

/* Values are those of RECORD_MEMBERS in the log: they stay. */
typedef enum EntryKind {
    ENTRY_PLAIN = 0, /* any record of the group */
    ENTRY_FIRST = 1, /* RECORD_FIRST: how a leader begins. Written when `append` names it */
    /* RECORD_MEMBERS: one change of one member. Written when `append` names it. */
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
    CONSENSUS_PREVOTE = 5, /* whether a vote would be given */
    CONSENSUS_PREVOTE_REPLY = 6,
    CONSENSUS_VOTE = 7,
    CONSENSUS_VOTE_REPLY = 8,
    CONSENSUS_TIMEOUT_NOW = 9, /* the receiver shall lead */
    CONSENSUS_READ_INDEX = 10, /* consensus_confirm of a follower */
    CONSENSUS_READ_INDEX_REPLY = 11,
    CONSENSUS_SNAPSHOT = 12, /* the receiver lacks more than the log has: it needs a state */
} ConsensusMessageType;

/* Each field matters to some types only; those that do not are 0. */
typedef struct ConsensusMessage {
    ConsensusMessageType type;
    bool is_rejected; /* replies */
    /* CONSENSUS_VOTE: the leader wants it. Heartbeats: see replica_quiet.h. Append replies: see
     * replica_urgency.c. */
    bool is_forced;
    uint64_t from, to, term;
    uint64_t index, index_term; /* what entries follow; the sender's last; the snapshot's */
    uint64_t commit, commit_term;
    uint64_t hint;           /* a rejected append: where to try next */
    uint64_t asker, request; /* consensus_confirm: whose, and which */
    /* CONSENSUS_APPEND: entries index + 1 and on. Sent: NULL, as their records go with the message,
     * all of them. Received: what these records say. */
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
    /* Asked by any call: the host's tail as `append` and `install` left it. */

    /* The lowest index that can still be sent; the last one + 1 when there is none. It only grows,
     * at most to 1 above what is committed and applied here. */
    uint64_t (*first)(void *cookie);
    /* Of index, from first() - 1 to the last that `append` named. */
    uint64_t (*term)(void *cookie, uint64_t index);
    /* Up to which of [first, last] records can be sent now; about 1 MiB at a time. 0: they are
     * being read, and consensus_fetched will be called. Not asked for entries that the same pump
     * names first: those are sent whole. */
    uint64_t (*sendable)(void *cookie, uint64_t first, uint64_t last);
    /* A replica needs a state. True: there is one, with everything up to out_state->index, which is
     * not below first() - 1; index, term, members as of it. False: not now; asked again. */
    bool (*snapshot)(void *cookie, uint64_t to, ConsensusState *out_state);

    /* From consensus_pump only. Notes and records go to the log in the order of these calls. */

    /* When it changed. Leading begins here, but entries may be applied and clients served as leader
     * only when the ENTRY_FIRST that follows is applied. leader 0: none is known. */
    void (*role)(void *cookie, ConsensusRole role, uint64_t leader, uint64_t term);
    /* A note to be written, durable with the pump's sync id. For each new term or vote, and before
     * each change of members: commit tells a start which of the changes before it count. */
    void (*vote)(void *cookie, uint64_t term, uint64_t vote, uint64_t commit);
    /* Instead of all that was there, a state that the host has put in place: the message of
     * consensus_receive. To be noted; entries begin anew after it. */
    void (*install)(void *cookie, const ConsensusState *state);
    /* Entries first and on, to be durable with the pump's sync id. When first is not above the last
     * one: a note before them that all from first on is void. is_received: their records are in the
     * message that consensus_receive was given last. Else this replica leads, or did until now:
     * those that are ENTRY_PLAIN are written already, the others have to be. */
    void (*append)(void *cookie, uint64_t first, const ConsensusEntry *entries, size_t count,
                   bool is_received);
    /* May go at once; may be lost, doubled, late, in another order. */
    void (*send)(void *cookie, const ConsensusMessage *message);
    /* Entries up to index are committed, and durable here: apply them in order. Those that the
     * state has are passed over. */
    void (*commit)(void *cookie, uint64_t index);
    /* consensus_confirm: what is applied up to index has all that was acknowledged before it was
     * asked. */
    void (*confirmed)(void *cookie, uint64_t request, uint64_t index);
} ConsensusOps;

/* What a start found. A founder has CONSENSUS_FOUNDING_INDEX and _TERM (or higher ones, when the
 * group had a life with one replica) in all of term, commit, last and state, and vote 0. A replica
 * that joins has 0 everywhere and no members: it is sent a state.
 *
 * term, vote and commit are those of the last `vote` note. A checkpoint has them too, but as commit
 * the index of its state, as the note may not have been durable; then notes of lower terms do not
 * count. A state that was sent may be of a newer term than the note: then term is the state's, and
 * vote 0. */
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

/* As a follower, without a leader. ops and cookie are kept. ERR_UNSUPPORTED: built without.
 * ERR_CORRUPT: what is durable cannot have come about without loss (a commit above the last entry,
 * a term below its term): *out_consensus is set, for consensus_why. */
MUST_CHECK Status consensus_open(const ConsensusSetup *setup, const ConsensusOps *ops, void *cookie,
                                 Consensus **out_consensus);
void consensus_close(Consensus *consensus); /* NULL is fine */

/* Time passes: each 100 ms or so. A group may go without while it is quiet (ConsensusView), and
 * must not while a transfer is under way. */
MUST_CHECK Status consensus_tick(Consensus *consensus);

/* Between two messages with entries (or a CONSENSUS_SNAPSHOT) consensus_pump is called: ERR_BUSY
 * else, and nothing has happened. ERR_SYNTAX: no message that a replica sends. Those that are late,
 * or from nobody who matters, are passed over. CONSENSUS_SNAPSHOT: a state is at hand, and the
 * message has its index, term and members; `install` puts it in place. When that is not called the
 * replica has the entries itself. */
MUST_CHECK Status consensus_receive(Consensus *consensus, const ConsensusMessage *message);

/* The leader wrote `count` records, with the indexes after the last one and its term, ENTRY_PLAIN.
 * Before any other call is made. ERR_CLOSED: it does not lead, or gives the lead away: no such
 * entry exists (see `takes`). */
MUST_CHECK Status consensus_propose(Consensus *consensus, size_t count);

/* Hands out what the calls since the last pump led to. *out_sync_id: not 0 when something has to be
 * durable; then consensus_synced follows. Cheap when there is nothing. */
MUST_CHECK Status consensus_pump(Consensus *consensus, uint64_t *out_sync_id);

/* All that was written up to that pump is durable. To be pumped: answers were waiting for it. When
 * a write failed, the host closes the engine and opens it anew from what is durable. */
MUST_CHECK Status consensus_synced(Consensus *consensus, uint64_t sync_id);

/* `sendable` said 0, and now has more. */
MUST_CHECK Status consensus_fetched(Consensus *consensus);

/* Asks that reads be confirmed: one for all that wait in a turn. `confirmed` may never come (the
 * leader changed, a message was lost): the host has a time-out, and asks again under a new number.
 * Any member may ask. */
MUST_CHECK Status consensus_confirm(Consensus *consensus, uint64_t request);

/* Leader: a change of one member, which gets the next index: consensus_pump before anything else is
 * written. ERR_BUSY: another change is not applied yet. ERR_DENIED: it would leave no voter, or it
 * takes the vote of the leader itself: transfer first. ERR_EXISTS: it is so already. ERR_CLOSED: it
 * does not lead. */
MUST_CHECK Status consensus_change(Consensus *consensus, EntryKind kind, uint64_t replica);

/* Leader: gives the lead away. Nothing may be written from before this until `role` says another
 * one leads, or `takes` is true again: it failed. ERR_NOT_FOUND: no voter. ERR_CLOSED. */
MUST_CHECK Status consensus_transfer(Consensus *consensus, uint64_t to);

/* Leader: how the fill ended that a CONSENSUS_SNAPSHOT of ours began. Until then the replica gets
 * nothing: it must be called, with a time-out. */
MUST_CHECK Status consensus_filled(Consensus *consensus, uint64_t replica, bool is_whole);

/* Messages to it were dropped: what it has is to be asked first. */
MUST_CHECK Status consensus_unreachable(Consensus *consensus, uint64_t replica);

/* It is known that this replica is gone (its server is). If it led: nobody waits for it any more,
 * and this one stands for election within a few ticks. */
MUST_CHECK Status consensus_gone(Consensus *consensus, uint64_t replica);

typedef struct ConsensusView {
    ConsensusRole role;
    bool takes;    /* records may be written and proposed */
    bool is_quiet; /* leader: all members have all entries, and know that they are committed.
                      Follower: all that it has is committed, and there is a leader */
    uint64_t leader, term, last, commit;
} ConsensusView;
/* As of the calls made, pumped or not. All 0 for a damaged one. */
void consensus_view(const Consensus *consensus, ConsensusView *out_view);

typedef struct ConsensusProgress {
    uint64_t replica;
    uint64_t durable; /* index up to which it has everything */
    bool is_learner;
    bool is_active;     /* heard of lately */
    bool needs_a_state; /* is being filled */
} ConsensusProgress;
/* Leader: of all members, itself included, at most max; returns how many there are. Else 0. */
size_t consensus_progress(const Consensus *consensus, ConsensusProgress *out_list, size_t max);

/* Why it is damaged, for the log; "" when it is not. Borrowed until the next call. */
const char *consensus_why(const Consensus *consensus);
