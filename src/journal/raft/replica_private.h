/* Replica: this server's member of a replicated group. The files below share this header with
 * journal.c and journal_recovery.c.
 *
 * The consensus engine decides who leads and what is committed, and holds no entries. The replica
 * writes them to the store's log, sends them, and gives the committed ones to its group. An entry
 * goes through these stages, and each stage has its highest index:
 *
 *   appended   group->index_last     It is in the tail, the list of entries that can still be
 *                                    sent, and on its way to the log. A leader then proposes it.
 *   committed  committed             A majority has it on disk. This replica counts for that
 *                                    once its log has returned the entry, and need not be in it.
 *   applied    group->index_applied  The group has it, and its client gets the answer.
 *   saved      index_saved           A checkpoint has taken the group's state with it. The tail
 *                                    forgets it once the log may recycle its segment.
 *
 *   first of the tail - 1 <= saved <= applied <= committed <= appended
 *
 * A new leader can replace entries above `applied` (replica_cut). A snapshot replaces the whole
 * tail, and sets all these indexes to its own. A start begins with the saved index, and learns the
 * commit from the engine.
 *
 * replica.c          its life, and the calls of replica.h
 * replica_engine.c   what the consensus engine asks and says, and when it runs
 * replica_entries.c  its entries: written, durable, read
 * replica_apply.c    committed entries go to the group
 * replica_fetch.c    entries that are read back from the disk
 * replica_reappend.c    entries that hold the log's floor back are appended again
 * replica_greet.c    the founders of a group meet
 * replica_notice.c   followers hear of a commit before clients do
 * replica_ticks.c    when ticks come, and who waits for its turn
 * replica_quiescence.c    the groups that need no ticks
 * replica_send.c     messages to the others, with records
 * replica_bulk.h     those that are large
 * replica_hold.h     appends that wait for their turn at the disk
 * replica_urgency.c  which of these can wait
 * replica_slow_disk.c  a disk that is slow, or hangs
 * replica_room.c     a disk or memory that is full
 * replica_shown.c    what a learner may have shown to readers before a restart
 * replica_status.c   what monitoring sees of it
 * replica_state.c    a state that replaces its entries
 * replica_snapshot.h     large snapshots, and healing
 * replica_renew.c    one that is stopped, replaced, or goes on without a quorum
 * replica_restart.c  its states, and its votes after a restart
 * replica_log.c      its lines in the server's log
 * replica_lost.c     an only replica goes on behind damage in its log
 * replica_start.c    what checkpoints and the log say of it */
#pragma once

#include "base/log.h"
#include "journal/journal_private.h"
#include "journal/raft/replica.h"
#include "journal/raft/replica_restart.h"
#include "journal/raft/replica_tail.h"
#include "store/format/replica_record.h"

enum {
    REPLICA_TICK_MS = 100,
    /* The engine's longest election time-out. */
    REPLICA_ELECTION_TICKS_MAX = 20,
    /* Queued replicas are woken until so many of a worker wait for other servers. */
    REPLICA_WINDOW = 1000,
    /* An entry that waits longer for its commit lets go of the batch that it came in. */
    REPLICA_KEEP_TICKS = 10,
    /* The replica asks again for a read index that has not come. */
    REPLICA_READ_TICKS = 10,
    /* The replica that stands first waits at most so long for the other founders. */
    REPLICA_STAND_TICKS = 2,
    /* Records in one message, about. */
    REPLICA_SEND_BYTES = 1024 * 1024,
};

/* Greets or wakes a replica. It is an unmarked reply to no heartbeat, so it promises nothing, and
 * engines of all releases bear it. */
#define MESSAGE_HELLO CONSENSUS_HEARTBEAT_REPLY

/* As the commit of a note: no log reaches it, so every start finds the replica damaged. */
#define NEVER_REACHED UINT64_MAX
/* As a commit in a checkpoint: the same, and the replica's data is worthless too. */
#define NEVER_REACHED_WORTHLESS (NEVER_REACHED - 1)
/* As the commit of a note or in a checkpoint: replica_diverged. */
#define NEVER_REACHED_DIVERGED (NEVER_REACHED - 2)

/* Where an entry lies, from the tail's first on. */
typedef struct EntryPlace {
    LogPosition place; /* 0: not durable yet */
    uint64_t bytes;    /* of its record */
} EntryPlace;

/* The context of an entry that this server has proposed. context.data points to data. */
typedef struct Proposal {
    ProposalContext context;
    char data[];
} Proposal;

/* An entry that is not applied. */
typedef struct ReplicaEntry {
    Shared *owner;      /* what its record lies in; NULL: in the open batch, or only in the log */
    uint32_t at;        /* in that */
    bool is_open;       /* in the open batch */
    bool is_lost;       /* replica_lost.c: it has no record, and owner is that file's */
    Proposal *proposal; /* NULL: nobody here waits */
} ReplicaEntry;

/* When `written` records are durable, the engine hears of sync_id. */
typedef struct PendingSync {
    uint64_t sync_id, written;
} PendingSync;

typedef VEC(ConsensusMember) MemberList;

/* Recovery: an entry that the checkpoint's state has, and that followers may still lack. */
typedef struct OldEntry {
    uint32_t term;
    EntryPlace place;
} OldEntry;

/* Raft's hard state. */
typedef struct ReplicaFacts {
    uint64_t term, vote, commit;
} ReplicaFacts;

typedef struct ReplicaFetch ReplicaFetch;

typedef struct SentSnapshot { /* a snapshot was sent */
    uint64_t to;
    unsigned ticks; /* until the engine goes on with it */
} SentSnapshot;

/* A note of the group that came while an entry was applied in steps. */
typedef struct LateNote {
    Shared *owner;
    Slice bytes; /* in owner */
    LogPosition place;
    Proposal *proposal;
} LateNote;

/* Lists of peers begin with room for so many, as a server may have tens of thousands of them. */
enum { REPLICA_PEERS_USUAL = 2 };

typedef struct ReplicaHeard {
    uint64_t replica, at_ns;
    uint64_t window; /* replica_room.c */
    bool has_readers, is_reluctant;
    /* A commit whose acknowledgement the leader is timing, and since when. */
    uint64_t goal, goal_ns;
    bool met_goal; /* the one before came in time */
} ReplicaHeard;

/* ConsensusMessage.hint of the reply to a heartbeat; 0 says nothing. */
enum { HINT_RELUCTANT = 1, HINT_WILLING = 2 };

/* What the peers' messages say of them. No commit and no election depends on it. */
typedef struct ReplicaContact {
    VEC(ReplicaHeard) heard;
    uint64_t commit;        /* the highest of a leader */
    uint64_t goal, goal_ns; /* a commit whose apply is being timed, and since when */
    bool met_goal;          /* the one before was applied in time */
} ReplicaContact;

typedef struct ReplicaSlowDisk {
    uint64_t candidacy_term, backoff_ticks;
} ReplicaSlowDisk;

typedef struct ReplicaTie {
    uint64_t term;    /* the last for which it has yielded to another candidate */
    bool is_yielding; /* until its next round of pre-votes */
} ReplicaTie;

/* The fields are grouped by the file that has their logic. A start (replica_start.c) and a snapshot
 * (replica_state.c) set most of them anew. */
typedef struct Replica {
    /* replica.c */
    JournalGroup *group;
    Journal *journal;
    Link link; /* in Journal.replicas */
    Link due;  /* in Journal.due: it has work in this turn */
    uint64_t id;
    bool is_gone;       /* The group has left: neither it nor the replica may be used. */
    bool notes_commits; /* Commits are noted before they are applied, for the next start. */
    /* These hold the message that is being received. */
    VEC(Slice) received;
    VEC(ConsensusEntry) received_entries;
    uint64_t received_first;

    /* replica_engine.c */
    Consensus *engine;       /* NULL: not open; see replica_is_damaged */
    bool is_leading;         /* The engine has said so last. */
    bool accepts_proposals;  /* The engine would accept a proposal now. */
    bool has_announced_lead; /* The replica has told its group that it leads. */
    bool needs_followers;    /* It is leading, and is no majority by itself. */
    uint64_t leader, term;
    uint64_t committed;
    ReplicaFacts noted; /* The last note that was written has these. */
    VEC(PendingSync) syncs;
    MemberList given; /* of the snapshot that the engine was told of */
    List reads;       /* JournalRead */
    uint64_t request;
    bool has_new_reads;
    bool is_asking;  /* The heartbeats of this pump are only for reads. */
    bool has_asked;  /* It has asked for reads since the last tick. */
    uint64_t probed; /* a bit for each server that has got an empty append since then */
    unsigned read_ticks, kept_ticks, stand_ticks;
    uint64_t kept_last; /* Entries up to it are waiting for long at the next look. */

    /* replica_entries.c */
    Link writing; /* in Journal.writing: it has entries in the open batch */
    ReplicaTail tail;
    VEC(EntryPlace) places;    /* of the tail's entries */
    VEC(ReplicaEntry) entries; /* from index `entries_from` on; those above index_applied count */
    uint64_t entries_from;
    uint64_t proposed; /* So many entries are written, and not yet told to the engine. */
    uint64_t log_last; /* No entry above it lies in the log, unless it is void. */
    /* For each "void" note in flight, how many truncations it covers; and how many have no note
     * yet. */
    VEC(uint32_t) voids;
    uint32_t voids_pending;
    struct {
        uint64_t first, count, term;
        LogPosition place, last;
    } run;                      /* durable entries that the tail does not know of yet */
    uint64_t written, returned; /* records handed to the log; of these, back from it */
    bool has_failed;            /* The log has refused some. */
    bool is_noted;              /* A start finds that there is a replica. */
    LogPosition created_at;     /* Records of the group before it are an earlier replica's. */
    ReplicaFacts durable;       /* The last note that is durable has these. */
    VEC(LateNote) late_notes;

    /* replica_apply.c */
    uint64_t applied_term; /* of index_applied */
    bool is_in_steps;      /* The next entry is applied in part (journal_apply_again). */
    Task step;
    ReplicaFetch *fetch;          /* of what is to be applied; NULL: none */
    uint64_t unreadable;          /* A retired replica applies no entry from this one on; or 0. */
    VEC(ConsensusChange) changes; /* of the members, applied since index_saved */

    /* replica_start.c */
    uint64_t index_saved; /* of the state that a checkpoint took last */
    MemberList members;   /* as of index_saved */
    uint64_t recovered;   /* the last entry that the start found in the log */
    int64_t recovered_ns; /* of the last publish that the start has found in the log */
    VEC(OldEntry) old;    /* a start: up to its state, from index old_from on, without gaps */
    uint64_t old_from;

    /* replica_restart.c */
    ReplicaState state; /* replica_set_state */
    CatchUp catch_up;
    PreVotes prevotes;

    /* replica_state.c */
    Buf snapshot;            /* a snapshot that was received; ptr NULL: none */
    bool stands_on_snapshot; /* The state that it stands on may not be durable yet. */
    unsigned states_pending; /* snapshots that have replaced the tail and are not durable */
    uint64_t state_index;    /* of the last one that was written: older notes do not stand for it */
    VEC(SentSnapshot) sent_snapshots;

    /* replica_send.c */
    ReplicaFetch *send_fetch;
    uint64_t send_index; /* This entry is being read. */
    bool is_send_fetched;
    Status send_status;

    /* replica_reappend.c appends the tail again when it holds the log's floor back. */
    uint64_t reappend_next; /* the next entry to be written; 0: none */
    struct {
        uint64_t first; /* of `places` */
        VEC(LogPosition) places;
    } reappended; /* copies that are durable */
    ReplicaFetch *reappend_fetch;

    /* replica_ticks.c */
    bool is_tick_due;
    uint64_t missed_ticks; /* in the queue of a start; the next tick makes up for them */

    /* replica_room.c */
    uint64_t full_since_ns; /* A full disk has made it drop messages since then; or 0. */
    uint64_t expired_bytes; /* journal_report_expired, since the last append */

    /* replica_shown.c */
    struct {
        uint64_t max;        /* Before the start, it had applied no later entry. */
        uint64_t noted_last; /* the last entry when the commit was noted; 0: no note follows it */
        bool is_stopping;
    } shown;

    /* replica_notice.c */
    struct {
        uint64_t term, index;
    } notice; /* the last commit that a leader announced ahead of this replica */

    /* replica_renew.c */
    bool is_forced; /* The engine opens when what journal_force_members wrote is durable. */

    /* replica_lost.c */
    uint64_t first_lost; /* At a start, no entry before this one is lost; 0: none is. */

    /* Each of these has a file of its own. */
    ReplicaSnapshots snapshots;        /* replica_snapshot.h */
    ReplicaContact contact;            /* replica_status.c */
    ReplicaQuiescence quiescence;      /* replica_quiescence.h */
    ReplicaSlowDisk slow_disk;         /* replica_slow_disk.c */
    ReplicaTie tie;                    /* replica_tie.c */
    uint64_t readers_until_ns;         /* replica_urgency.c */
    struct ReplicaHold *hold;          /* replica_hold.h; NULL: no append waits for the disk */
    VEC(struct PacedFollower *) paced; /* replica_pace.c */
} Replica;

static inline bool replica_is_restarting(const Replica *replica) {
    return replica->state < STATE_NORMAL;
}
/* It takes part in nothing. */
static inline bool replica_is_damaged(const Replica *replica) {
    return replica->state > STATE_NORMAL;
}
static inline bool replica_is_stopped(const Replica *replica) {
    return replica->state >= STATE_STOPPED;
}
static inline bool replica_is_incomplete(const Replica *replica) {
    return replica->state == STATE_INCOMPLETE || replica->state == STATE_STOPPED_INCOMPLETE;
}

/* replica.c */
/* is_noted: state was read. */
Replica *replica_new(Journal *journal, JournalGroup *group, const ReplicaNote *state,
                     bool is_noted);
void replicas_free(List *list);
/* Puts it on the list of replicas that run in this turn's submit step. */
void replica_schedule(Replica *replica);
/* It contradicts itself: it takes part in nothing until a snapshot has healed it. why: static. */
void replica_damage(Replica *replica, const char *why);
/* This works like replica_damage when the replica may have forgotten a vote or an acknowledged
 * entry. Checkpoints keep that. */
void replica_forgot(Replica *replica, const char *why);
/* A message to that replica could not go. */
void replica_on_dropped(Replica *replica, uint64_t to);
/* For each due replica: runs the engine, writes what it asks for and applies what is committed.
 * Returns the number of entries applied. */
uint64_t replicas_run(Journal *journal);
/* At the end of the submit step: sends the messages, and keeps the ticks going. */
void replicas_end_turn(Journal *journal);
/* Another replica may take the id of its group. */
void replica_release_id(const Replica *replica);
/* The group leaves. */
void replica_leave(JournalGroup *group);
/* The journal ends. */
void replicas_done(Journal *journal);

/* The index of the last change of members in its tail; 0: none. */
static inline uint64_t replica_last_change(const Replica *replica) {
    size_t count = replica->tail.changes.len;
    return count ? replica->tail.changes.at[count - 1].index : 0;
}
/* The engine's view of an entry. */
ConsensusEntry replica_entry_said(const Record *record);
/* As of the end of its tail; out is cleared first. */
void replica_last_members(const Replica *replica, MemberList *out);
/* As of index, from index_saved on; out is cleared first. */
void replica_members_at(const Replica *replica, uint64_t index, MemberList *out);

/* replica_engine.c */
/* Takes the status of every call of the engine. The leader may have changed, and the group may have
 * left. True: the call succeeded, and the replica goes on. */
bool replica_called(Replica *replica, Status status);
void replica_look(Replica *replica);
/* Writes a note with that commit, and the term and vote of the last one. */
void replica_write_commit(Replica *replica, uint64_t commit);
/* Proposes to the engine what was written since the last call. It must precede any other call of
 * the engine. */
bool replica_propose(Replica *replica);
/* Writes and sends what the engine asks for. */
void replica_pump(Replica *replica);
Status replica_open(Replica *replica);
/* Entries before floor cannot be sent any more, unless a start needs them. */
void replica_forget(Replica *replica, LogPosition floor);
/* Writes the replica's first note, before any other record of it. */
void replica_note_creation(Replica *replica);

/* replica_entries.c */
/* An entry or note of a replicated group is appended. */
void replica_append(Replica *replica, const Record *draft, const ProposalContext *context);
/* The leader appends an entry that does nothing. Returns its index. */
uint64_t replica_append_barrier(Replica *replica);
static inline bool replica_takes(const Replica *replica) {
    return replica->accepts_proposals && replica->has_announced_lead && !replica->has_failed;
}
void replica_write_note(Replica *replica, const ReplicaNote *note);
/* Writes a note that the log's entries behind the tail are void. */
void replica_write_void(Replica *replica);
void replica_write_entry(Replica *replica, const ConsensusEntry *entry, const Record *draft,
                         Proposal *proposal);
/* Writes the first of max received entries, and with the same copy those that are like it. Their
 * records lie back to back. Returns how many it wrote. */
size_t replica_write_received(Replica *replica, const ConsensusEntry *entries, const Slice *records,
                              size_t max);
/* Entries from index on are void: the next one that is written has a note before it. */
void replica_cut(Replica *replica, uint64_t index);
/* Recovery voids the entries with this, when it has read the note. */
void replica_drop_entries(Replica *replica, uint64_t index);
/* The log has written or refused one of its records. */
void replica_on_written(JournalGroup *group, const Record *record, LogPosition place, Shared *owner,
                        const ProposalContext *context, Status why);
/* After replica_on_written told that the entry `record` is durable: so are the entries that lie
 * directly behind it in owner, from *at on. Takes up to max of them without reading their records,
 * moves *at behind them, and returns how many. */
uint64_t replica_on_run_written(Replica *replica, const Record *record, const Shared *owner,
                                size_t *at, uint64_t max);
/* The open batch of the log is closed: its bytes stay where they are. Returns how many of its
 * entries are of leaders that need a follower to commit them. */
uint32_t replicas_on_batch_closed(Journal *journal, Shared *bytes);
void replica_tell_places(Replica *replica);
/* Notes of the group that waited: applied, or refused. */
void replica_end_late_notes(Replica *replica, Status why);
/* The lead is lost: refuses all proposals in flight. */
void replica_refuse_all(Replica *replica, Status why);
void replica_let_go(Replica *replica, uint64_t index);
EntryPlace *replica_place_of(const Replica *replica, uint64_t index);
/* NULL: it is applied. */
ReplicaEntry *replica_entry_of(const Replica *replica, uint64_t index);
/* The record of an entry that has an owner. */
Slice replica_entry_bytes(const Replica *replica, uint64_t index);
/* NULL-safe. */
void replica_proposal_free(Journal *journal, Proposal *proposal);
/* ERR_AGAIN: it is to be fetched. The caller unrefs. */
Status replica_read(const Replica *replica, uint64_t index, Record *out_record, Shared **out_owner);
void replica_fetch(Replica *replica, uint64_t index, ReplicaFetch **slot,
                   void (*done)(Replica *replica, Status status));
void replica_drop_fetch(ReplicaFetch **slot);

/* Writes a record that is encoded already. */
void replica_write_raw(Replica *replica, Slice raw);

/* replica_apply.c */
/* Applies what is committed, up to max entries; returns how many. The replica may be gone then. */
uint64_t replica_apply(Replica *replica, uint64_t max);
/* As a leader it would serve nothing for a while. So it lets others stand for election, and asks
 * its leader for one message at a time, which counts if the majority needs this replica. */
bool replica_has_much_to_apply(const Replica *replica);
/* An entry is applied in part. */
bool replica_is_in_steps(const Replica *replica);

/* replica_log.c */
/* The facts begin with the name of the group. */
void replica_log(const Replica *replica, LogLevel level, const char *event, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* The name of that member's server. */
Slice replica_peer_name(const Replica *replica, uint64_t member);
/* level, unless the store is being restored: damage is expected then. */
LogLevel replica_damage_level(const Replica *replica, LogLevel level);

/* replica_lost.c */
/* Recovery: record is damaged, and its header may name the replica's next entry. */
void replica_list_damaged(Replica *replica, const Record *record, LogPosition place);
/* Recovery, before it lists the intact entry `next`: the damage from place on may have cost up to
 * max entries. */
void replica_list_lost(Replica *replica, const Record *next, LogPosition place, uint64_t max);
/* After recovery: the log of a replica that has peers ends before its first lost entry. */
void replica_settle_lost(Replica *replica);
/* The next entry to be applied is a lost one. */
void replica_apply_lost(Replica *replica);

/* replica_greet.c */
void replica_greet_founders(Replica *replica);
/* Before replica_note_contact. */
void replica_greet_back(Replica *replica, const ConsensusMessage *message);
bool replica_has_met_founders(const Replica *replica);

/* replica_notice.c */
/* Leader: sends the new commit to the followers at once. */
void replica_send_notices(const Replica *replica, uint64_t committed_before);
/* Before the engine gets message: raises its commit as far as notices allow. */
void replica_take_notice(Replica *replica, ConsensusMessage *message);

/* replica_reappend.c */
/* Now and then: begins to re-append the tail if it holds the log's floor back. */
void replica_consider_reappend(Replica *replica);
/* With each tick: re-appends the next part. */
void replica_continue_reappend(Replica *replica);
/* A re-appended entry is durable. */
void replica_on_reappended(Replica *replica, const Record *record, LogPosition place);

/* replica_send.c */
/* Whether the entry's bytes are in memory; they stay there for this turn. */
bool replica_is_in_memory(const Replica *replica, uint64_t index);
uint64_t replica_sendable(Replica *replica, uint64_t first, uint64_t last);
/* The records to be sent are read, so the engine may ask again. False: they cannot be read; the
 * replica is damaged, or the next reply to a heartbeat tries again. */
bool replica_end_fetch(Replica *replica);
void replica_send(Replica *replica, const ConsensusMessage *message);
/* A message that is not the engine's (replica_snapshot.h); message.to 0: to all other members.
 * Keeps a reference to record, which may be NULL. */
void replica_send_aside(Replica *replica, int type, ConsensusMessage message, Shared *record);
/* draft as a record of the group. The caller unrefs. */
Shared *replica_encode(const Replica *replica, const Record *draft);
/* After the open batch was handed over. */
void replicas_send(Journal *journal);
/* Drops the messages that wait to be sent; after a truncation, those with entries. */
void replica_forget_messages(Replica *replica, bool with_entries_only);
void replica_outbox_free(Journal *journal);

/* replica_shown.c */
/* With each tick, and after it has received entries. */
void replica_shown_consider_note(Replica *replica);
/* Whether a new commit must be noted. is_noted: it is anyway. */
bool replica_shown_on_commit(Replica *replica, bool is_noted);
/* Recovery has read everything. */
void replica_shown_recover(Replica *replica);

/* replica_state.c */
bool replica_can_give(const Replica *replica);
/* The group's state as one record; NULL: it needs a snapshot (replica_snapshot.h). */
Shared *replica_make_snapshot(Replica *replica);
/* A snapshot was sent to that replica. replica_next_snapshot_to_report, called each tick until it
 * returns 0, names those that should have theirs by now. */
void replica_note_sent_snapshot(Replica *replica, uint64_t to);
uint64_t replica_next_snapshot_to_report(Replica *replica);
/* Keeps a snapshot that came, or a part of one. False: it is not understood, or must wait. */
bool replica_keep_snapshot(Replica *replica, Slice raw);
void replica_drop_snapshot(Replica *replica);
/* Replaces the group's state with bytes, as GroupOps.take. The caller resets the tail. */
Status replica_take_state(Replica *replica, const ConsensusState *state, Slice bytes);
/* This replaces the group's state with the snapshot of replica_keep_snapshot, and writes it to the
 * log. */
void replica_install(Replica *replica, const ConsensusState *state);
/* Writes the snapshot (unless bytes.ptr is NULL), then the note that says where entries begin. */
void replica_write_state(Replica *replica, ReplicaFacts facts, Slice bytes);
/* Whether it has that committed entry, in its state or in its log. */
bool replica_has_entry(const Replica *replica, uint64_t index, uint64_t term);

/* Whether the replica handles this record; else it is a note of the group. */
static inline bool replica_owns(const Record *record) {
    return record->term || record->type == RECORD_REPLICA || record->type == RECORD_SNAPSHOT;
}

/* replica_status.c */
/* Before the engine gets the message. */
void replica_note_contact(Replica *replica, const ConsensusMessage *message);
/* NULL: nothing has come from that peer. */
ReplicaHeard *replica_heard_of(const Replica *replica, uint64_t peer);

/* replica_urgency.c */
bool replica_has_readers(const Replica *replica);
bool replica_is_urgent(const Replica *replica, const ConsensusMessage *message);
/* False: other voters are further, and enough for a majority. */
bool replica_is_asked_first(const Replica *replica, uint64_t to);
/* True: that append need not go. */
bool replica_skips_append(Replica *replica, const ConsensusMessage *append);
bool replica_notice_is_urgent(const Replica *replica, uint64_t to);

static inline bool is_prevote_grant(const ConsensusMessage *message) {
    return message->type == CONSENSUS_PREVOTE_REPLY && !message->is_rejected;
}

/* replica_tie.c */
void replica_tie_on_send(Replica *replica, const ConsensusMessage *message);
/* False: the engine must not get it. */
bool replica_tie_on_receive(const Replica *replica, const ConsensusMessage *message);

/* replica_slow_disk.c */
/* It sends that CONSENSUS_VOTE. */
void replica_note_candidacy(Replica *replica, const ConsensusMessage *request);
/* With each tick. True: the engine gets none, so that its election goes on. */
bool replica_awaits_votes(Replica *replica);
/* So many appends wait for its disk that it drops further ones. The leader sends them again. */
bool replica_is_swamped(const Replica *replica);

/* replica_room.c */
/* It drops the append that is being received, with records of so many bytes. The leader sends it
 * again. */
bool replica_lacks_room(Replica *replica, const ConsensusMessage *append, size_t bytes);
void replica_room_on_send(const Replica *replica, ConsensusMessage *message);
void replica_room_on_receive(ReplicaHeard *heard, const ConsensusMessage *message);
/* With each tick. */
void replicas_look_at_room(Journal *journal);
/* No majority has room for that entry, which is not small, so the leader refuses it. */
bool replica_majority_refuses(const Replica *replica, const Record *draft);
/* No majority has room for messages, and a follower lacks memory. */
bool replica_has_peer_without_memory(const Replica *replica);
/* With so many bytes uncommitted, a leader lets further messages wait. */
bool replica_exceeds_window(const Replica *replica, uint64_t bytes);
/* It counts as reluctant then, so its leader keeps no log for it (replica_retained_floor). */
bool replica_is_full_and_behind(const Replica *replica);

/* replica_renew.c */
#define CREATION_NOT_DURABLE ((LogPosition)INT64_MAX) /* Replica.created_at */
void replica_stop(Replica *replica);
/* This also writes a line to the server's log. */
void replica_stop_because(Replica *replica, const char *why);
/* The stream went on without entries that this replica has committed, or may have. No index goes
 * back, so the replica stops, also after a restart, and the cluster replaces it. why: static. */
void replica_diverged(Replica *replica, const char *why);
#define MAJORITY_LACKS_ENTRIES "it has committed entries that the majority has lost"
/* A server that had lost entries has voted since this replica last committed. Then Raft's rule that
 * a leader has all committed entries does not hold. */
bool replica_doubts_leader(const Replica *replica);
/* A leader's message, with its entries, proves that. The engine would take it for a late one. */
bool replica_is_contradicted(const Replica *replica, const ConsensusMessage *message);
/* Recovery. True: the record is of an earlier replica, or the creation of a later one. */
bool replica_skips(JournalGroup *group, const Record *record, LogPosition place);

/* replica_start.c */
/* A record of the group, in recovery: true when it was the replica's. is_covered: it lies before
 * the checkpoint's floor, where only others may need it. */
bool replica_replay(Journal *journal, JournalGroup *group, const Record *record, LogPosition place,
                    bool is_covered);
/* Appends the replica's part of a checkpoint: RECORD_REPLICA notes, one behind the other. */
void replica_save(Replica *replica, uint64_t index, Buf *out);
/* ERR_CORRUPT, ERR_VERSION. */
Status replicas_load(JournalStore *store, const JournalRecovery *recovery, Slice notes);
/* The lowest place of an entry that the state as of index lacks; 0: none. */
LogPosition replica_floor(Replica *replica, uint64_t index);
/* Recovery has read everything. has_damage: some acknowledged bytes were unreadable. */
void replicas_check(Journal *journal, bool has_damage);
/* replica_forgot, for one on the state that recovery has left. No snapshot builds on a guessed
 * state.
 */
void replica_begin_damaged(Replica *replica, const char *why);
