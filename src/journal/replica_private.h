/* Replica: this server's member of a replicated group. What replica*.c, journal.c and
 * journal_store.c share.
 *
 * replica.c          its life, and what others ask of it
 * replica_engine.c   what the consensus engine asks and says, and when it runs
 * replica_entries.c  its entries: written, durable, applied
 * replica_fetch.c    entries that are read back from the disk
 * replica_reappend.c    entries that hold the log's floor back are appended again
 * replica_notice.c   followers hear of a commit before clients do
 * replica_quiet.c    ticks, and the groups that need none
 * replica_send.c     messages to the others, with records
 * replica_urgency.c  which of these can wait
 * replica_status.c   what monitoring sees of it
 * replica_state.c    a state that replaces its entries
 * replica_fill.h     large snapshots, and healing
 * replica_renew.c    one that is stopped, replaced, or goes on without a quorum
 * replica_start.c    what checkpoints and the log say of it */
#pragma once

#include "journal/journal_private.h"
#include "journal/replica.h"
#include "journal/replica_tail.h"
#include "store/format/replica_record.h"

enum {
    REPLICA_TICK_MS = 100,
    /* An entry that waits longer for its commit lets go of the batch that it came in. */
    REPLICA_KEEP_TICKS = 10,
    /* A read that nobody confirmed is asked for again. */
    REPLICA_READ_TICKS = 10,
    /* Who stands first waits so long: the others may not be there yet. */
    REPLICA_STAND_TICKS = 2,
    /* Records in one message, about. */
    REPLICA_SEND_BYTES = 1024 * 1024,
};

/* A note's commit: no tail is whole up to there, so each start finds the replica damaged. */
#define NEVER_REACHED UINT64_MAX

/* Where an entry lies, from the tail's first on. */
typedef struct EntryPlace {
    LogPosition place; /* 0: not durable yet */
    uint64_t bytes;    /* of its record */
} EntryPlace;

/* Who appended an entry wants to know of it: context.data lies behind. */
typedef struct Proposal {
    ProposalContext context;
    char data[];
} Proposal;

/* An entry that is not applied. */
typedef struct ReplicaEntry {
    Shared *owner;      /* what its record lies in; NULL: in the open batch, or only in the log */
    uint32_t at;        /* in that */
    bool is_open;       /* in the open batch */
    Proposal *proposal; /* NULL: nobody here waits */
} ReplicaEntry;

/* So many records had been written when the engine was pumped: durable, it is told. */
typedef struct PendingSync {
    uint64_t sync_id, written;
} PendingSync;

typedef VEC(ConsensusMember) MemberList;

/* A start: an entry that the checkpoint's state has. Others may still lack it. */
typedef struct OldEntry {
    uint32_t term;
    EntryPlace place;
} OldEntry;

/* What the engine must find again. */
typedef struct ReplicaFacts {
    uint64_t term, vote, commit;
} ReplicaFacts;

typedef struct ReplicaFetch ReplicaFetch;

typedef struct Filling { /* a state was sent */
    uint64_t to;
    unsigned ticks; /* until the engine goes on with it */
} Filling;

/* A note of the group that came while an entry was applied in steps. */
typedef struct LateNote {
    Shared *owner;
    Slice bytes; /* in owner */
    LogPosition place;
    Proposal *proposal;
} LateNote;

typedef struct ReplicaHeard {
    uint64_t replica, at_ns;
    bool has_readers;
} ReplicaHeard;

/* What messages of the others have told. No commit and no election depends on it. */
typedef struct ReplicaContact {
    VEC(ReplicaHeard) heard;
    uint64_t commit;        /* the highest of a leader */
    uint64_t goal, goal_ns; /* a commit whose apply is being timed, and since when */
    bool met_goal;          /* the one before was applied in time */
} ReplicaContact;

typedef struct Replica {
    JournalGroup *group;
    Journal *journal;
    Link link;    /* in Journal.replicas */
    Link due;     /* in Journal.due: something is to be done for it */
    Link writing; /* in Journal.writing: it has entries in the open batch */
    uint64_t id;
    LogPosition created_at; /* records of the group before it are an earlier replica's */
    bool is_stopped;        /* is_damaged too, and does not heal: journal_stop_replica */
    bool is_forced;         /* the engine opens when what journal_force_members wrote is durable */
    ReplicaQuiet quiet;
    struct {
        uint64_t term, index;
    } notice; /* the last commit that a leader announced ahead of this replica */

    Consensus *engine;  /* NULL: not open; see is_damaged */
    bool is_damaged;    /* it takes part in nothing */
    bool has_forgotten; /* a vote or an entry, perhaps: it is damaged after each start */
    bool is_gone;       /* the group left: nothing of both may be touched */
    bool is_leading;    /* the engine's last word */
    bool takes;         /* what is appended now can be proposed */
    bool leads;         /* ops->lead was told so */
    uint64_t leader, term;
    ReplicaContact contact;
    uint64_t readers_until_ns; /* journal_note_reader */
    uint64_t proposed;         /* written, and not yet told to the engine */

    ReplicaTail tail;
    VEC(EntryPlace) places;    /* of the tail's entries */
    VEC(ReplicaEntry) entries; /* from index `entries_from` on; those above index_applied count */
    uint64_t entries_from;
    uint64_t log_last; /* no entry above it lies in the log, unless it is void */
    /* How many cuts each "void" note covers that is with the log, and how many no note yet. */
    VEC(uint32_t) voids;
    uint32_t voids_pending;
    struct {
        uint64_t first, count, term;
        LogPosition place, last;
    } run; /* durable entries that the tail is not yet told of */

    bool is_noted;               /* a start finds that there is a replica */
    ReplicaFacts noted, durable; /* the last note written; the last that is durable */
    uint64_t written, returned;  /* records with the log; back from it */
    VEC(PendingSync) syncs;
    bool has_failed; /* the log refused some */

    uint64_t committed; /* may be applied */
    bool notes_commits; /* they are noted first: a start must know what was applied */
    bool is_in_steps;   /* the next entry is applied in part (journal_apply_again) */
    Task step;
    VEC(LateNote) late_notes;
    uint64_t index_saved;         /* of the state that a checkpoint took last */
    uint64_t applied_term;        /* of index_applied */
    MemberList members;           /* as of index_saved, */
    VEC(ConsensusChange) changes; /* and what was applied since */

    VEC(OldEntry) old; /* a start: up to its state, from index old_from on, without gaps */
    uint64_t old_from;

    ReplicaFills fills;
    Buf fill;                /* a state that came; ptr NULL: none */
    bool is_filled;          /* the state that it stands on may not be durable yet */
    unsigned states_pending; /* so many replaced the tail, and are not durable */
    uint64_t state_index;    /* of the last one that was written: older notes do not stand for it */
    MemberList given;        /* of the state that the engine was told of */
    VEC(Filling) filling;

    /* The message that is being received. */
    VEC(Slice) received;
    VEC(ConsensusEntry) received_entries;
    uint64_t received_first;

    ReplicaFetch *fetch; /* of what is to be applied; NULL: none */
    ReplicaFetch *send_fetch;
    uint64_t send_index; /* it is being read */
    bool is_send_fetched, is_send_rotten;
    /* The tail is appended again, as it holds the floor back. */
    uint64_t reappend_next; /* the next entry to be written; 0: none */
    struct {
        uint64_t first; /* of `places` */
        VEC(LogPosition) places;
    } reappended; /* copies that are durable */
    ReplicaFetch *reappend_fetch;
    List reads; /* JournalRead */
    uint64_t request;
    bool has_new_reads, is_tick_due;
    unsigned read_ticks, kept_ticks, stand_ticks;
    uint64_t kept_last; /* entries up to it are waiting for long at the next look */
} Replica;

/* replica.c */
/* is_noted: state was read. */
Replica *replica_new(Journal *journal, JournalGroup *group, const ReplicaNote *state,
                     bool is_noted);
void replica_free(Replica *replica);
void replicas_free(List *list);
/* Something is to be done for it in this turn's submit step. */
void replica_schedule(Replica *replica);
/* It contradicts itself: it takes part in nothing until a fill has healed it. why: static. */
void replica_damage(Replica *replica, const char *why);
/* The same when it may have forgotten what the others count on: checkpoints say so. */
void replica_forgot(Replica *replica, const char *why);
/* A message to that replica could not go. */
void replica_on_dropped(Replica *replica, uint64_t to);
/* Each due replica: the engine hears, and what follows is written; what may be is applied. Returns
 * entries applied. */
uint64_t replicas_run(Journal *journal);
/* The end of the submit step: messages go; time passes. */
void replicas_end_turn(Journal *journal);
/* The group leaves. */
void replica_leave(JournalGroup *group);
/* The journal ends. */
void replicas_done(Journal *journal);

/* The index of the last change of members in its tail; 0: none. */
static inline uint64_t replica_last_change(const Replica *replica) {
    size_t count = replica->tail.changes.len;
    return count ? replica->tail.changes.at[count - 1].index : 0;
}
/* What an entry is to the engine. */
ConsensusEntry replica_entry_said(const Record *record);
/* As of the end of its tail; out is cleared first. */
void replica_last_members(const Replica *replica, MemberList *out);
/* As of index, from index_saved on; out is cleared first. */
void replica_members_at(const Replica *replica, uint64_t index, MemberList *out);

/* replica_engine.c */
/* Status of a call of the engine, after each: who leads may have changed, and the group may have
 * left. True: it went well, and the replica goes on. */
bool replica_called(Replica *replica, Status status);
void replica_look(Replica *replica);
/* What was written since the last call: the engine hears of it before anything else. */
bool replica_propose(Replica *replica);
/* What the engine says is written, and goes out. */
void replica_pump(Replica *replica);
Status replica_open(Replica *replica);
/* Entries before floor cannot be sent any more, unless a start needs them. */
void replica_forget(Replica *replica, LogPosition floor);
/* Before all else that the log has of it. */
void replica_note_creation(Replica *replica);

/* replica_entries.c */
/* An entry or note of a replicated group is appended. */
void replica_append(Replica *replica, const Record *draft, const ProposalContext *context);
static inline bool replica_takes(const Replica *replica) {
    return replica->takes && replica->leads && !replica->has_failed;
}
void replica_write_note(Replica *replica, const ReplicaNote *note);
/* What the log has behind the tail is void. */
void replica_write_void(Replica *replica);
void replica_write_entry(Replica *replica, const ConsensusEntry *entry, const Record *record,
                         Slice raw, Proposal *proposal);
/* Entries from index on are void: the next one that is written has a note before it. */
void replica_cut(Replica *replica, uint64_t index);
/* The same in recovery: the note was read. */
void replica_drop_entries(Replica *replica, uint64_t index);
/* A record of it is back from the log. */
void replica_on_written(JournalGroup *group, const Record *record, LogPosition place, Shared *owner,
                        const ProposalContext *context, Status why);
/* The open batch of the log is closed: its bytes stay where they are. */
void replicas_on_batch_closed(Journal *journal, Shared *bytes);
void replica_tell_places(Replica *replica);
/* Applies what is committed, up to max entries; returns how many. The replica may be gone then. */
uint64_t replica_apply(Replica *replica, uint64_t max);
/* An entry is applied in part. */
bool replica_is_in_steps(const Replica *replica);
/* Notes of the group that waited: applied, or refused. */
void replica_end_late_notes(Replica *replica, Status why);
/* The lead is lost: who waits for entries hears it. */
void replica_refuse_all(Replica *replica, Status why);
void replica_let_go(Replica *replica, uint64_t index);
EntryPlace *replica_place_of(const Replica *replica, uint64_t index);
/* NULL: it is applied. */
ReplicaEntry *replica_entry_of(const Replica *replica, uint64_t index);
/* ERR_AGAIN: it is to be fetched. The caller unrefs. */
Status replica_read(const Replica *replica, uint64_t index, Record *out_record, Shared **out_owner);
void replica_fetch(Replica *replica, uint64_t index, ReplicaFetch **slot,
                   void (*done)(Replica *replica, Status status));
void replica_drop_fetch(ReplicaFetch **slot);

/* A record of an entry that lies in the log already. */
void replica_write_raw(Replica *replica, Slice raw);

/* replica_notice.c */
/* Leader: more is committed. They go at once. */
void replica_send_notices(const Replica *replica);
/* Before the engine gets message: raises its commit as far as notices allow. */
void replica_take_notice(Replica *replica, ConsensusMessage *message);

/* replica_reappend.c */
/* Now and then: whether it is due. */
void replica_consider_reappend(Replica *replica);
/* With each tick: the next part. */
void replica_continue_reappend(Replica *replica);
/* A copy is durable. */
void replica_on_reappended(Replica *replica, const Record *record, LogPosition place);

/* replica_send.c */
uint64_t replica_sendable(Replica *replica, uint64_t first, uint64_t last);
/* What was to be sent was read: the engine may ask again. False: the replica is damaged. */
bool replica_end_fetch(Replica *replica);
void replica_send(Replica *replica, const ConsensusMessage *message);
/* A message that is not the engine's (replica_fill.h); message.to 0: to all other members. Keeps a
 * reference to record, which may be NULL. */
void replica_send_aside(Replica *replica, int type, ConsensusMessage message, Shared *record);
/* draft as a record of the group. The caller unrefs. */
Shared *replica_encode(const Replica *replica, const Record *draft);
/* After the open batch was handed over. */
void replicas_send(Journal *journal);
/* Those with entries when some were cut: others stand in their places. */
void replica_forget_messages(Replica *replica, bool with_entries_only);
void replica_outbox_free(Journal *journal);

/* replica_state.c */
bool replica_can_give(const Replica *replica);
/* The group's state as one record; NULL: it needs a fill (replica_fill.h). */
Shared *replica_make_fill(Replica *replica);
/* One was sent; with each tick, until it is 0: this one should have it by now. */
void replica_note_filling(Replica *replica, uint64_t to);
uint64_t replica_next_filled(Replica *replica);
/* A state came, or a part of it. False: it is not understood, or not now. */
bool replica_keep_fill(Replica *replica, Slice raw);
void replica_drop_fill(Replica *replica);
/* bytes take the place of all that was there; the tail is the caller's. As GroupOps.take. */
Status replica_take_state(Replica *replica, const ConsensusState *state, Slice bytes);
/* The same with the state that was kept, and the log says so. */
void replica_install(Replica *replica, const ConsensusState *state);
/* Where entries begin: the note, behind the state unless bytes.ptr is NULL. */
void replica_write_state(Replica *replica, ReplicaFacts facts, Slice bytes);
/* Whether it has that committed entry, in its state or in its log. */
bool replica_has_entry(const Replica *replica, uint64_t index, uint64_t term);

/* What replicas write for themselves; else it is the group's. */
static inline bool replica_owns(const Record *record) {
    return record->term || record->type == RECORD_REPLICA || record->type == RECORD_FILL;
}

/* replica_status.c */
/* Before the engine gets the message. */
void replica_note_contact(Replica *replica, const ConsensusMessage *message);
/* NULL: nothing has come from that peer. */
ReplicaHeard *replica_heard_of(const Replica *replica, uint64_t peer);

/* replica_urgency.c */
bool replica_has_readers(const Replica *replica);
bool replica_is_urgent(const Replica *replica, const ConsensusMessage *message);
bool replica_notice_is_urgent(const Replica *replica, uint64_t to);

/* replica_renew.c */
#define CREATION_NOT_DURABLE ((LogPosition)INT64_MAX) /* Replica.created_at */
/* A stream went on without entries that this replica has committed: a majority has lost them. No
 * index goes back, so the replica stops and the cluster replaces it. */
void replica_diverged(Replica *replica);
/* A leader's message, with its entries, proves that. The engine would take it for a late one. */
bool replica_is_contradicted(const Replica *replica, const ConsensusMessage *message);
/* Recovery. True: the record is of an earlier replica, or the creation of a later one. */
bool replica_skips(JournalGroup *group, const Record *record, LogPosition place);

/* replica_start.c */
/* A record of the group, in recovery: true when it was the replica's. is_covered: it lies before
 * the checkpoint's floor, where only others may need it. */
bool replica_replay(Journal *journal, JournalGroup *group, const Record *record, LogPosition place,
                    bool is_covered);
/* What a checkpoint says of replicated groups: RECORD_REPLICA notes, one behind the other. */
void replica_save(Replica *replica, uint64_t index, Buf *out);
/* ERR_CORRUPT, ERR_VERSION. */
Status replicas_load(JournalStore *store, const JournalRecovery *recovery, Slice notes);
/* The lowest place of an entry that the state as of index lacks; 0: none. */
LogPosition replica_floor(Replica *replica, uint64_t index);
/* All was read. has_damage: something that was acknowledged could not be. */
void replicas_check(Journal *journal, bool has_damage);
