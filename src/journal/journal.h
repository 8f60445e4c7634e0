/* Journal: orders and keeps the entries of groups (a stream, or the catalog). It applies an entry
 * of an unreplicated group when the log thread has synced it. Clients see nothing and get no
 * acknowledgement before that.
 *
 * JournalStore is the process-wide part (log, checkpoints); each worker has a Journal with its open
 * batch. Entries of memory groups never touch the log: the journal applies them at the submit step
 * of the same turn. replica.h has the groups with replicas on other servers. */
#pragma once

#include <stdint.h>

#include "base/shared.h"
#include "base/vec.h"
#include "io/memory_use.h"
#include "io/offload.h"
#include "io/worker.h"
#include "store/format/outcome_note.h"
#include "store/format/record.h"
#include "store/index_file/index_stack.h"
#include "store/log/log.h"

typedef struct JournalGroup JournalGroup;
typedef struct Journal Journal;
typedef struct JournalStore JournalStore;
typedef VEC(OutcomeRun) OutcomeRuns;

/* What the proposer gets back when its entry is applied or refused. journal_append copies it. */
typedef struct ProposalContext {
    uint8_t kind;  /* the group's own meaning */
    Slice data;    /* e.g. a reply subject; borrowed during apply */
    void *pointer; /* e.g. an ApiCall; passes to apply or refused */
} ProposalContext;

/* The state of a large group as of one moment. The group writes most of it to an index file while
 * it goes on serving. */
typedef struct GroupFreeze GroupFreeze;
struct GroupFreeze {
    uint64_t generation;               /* of the checkpoint: and of the file that is written */
    uint64_t index;                    /* out: of the state */
    Buf state;                         /* out; to be freed by done */
    Status status;                     /* out: ERR_AGAIN: ask the group anew; ERR_CLOSED: it left */
    void (*done)(GroupFreeze *freeze); /* on home; takes freeze */
};

typedef enum GroupMoveKind {
    MOVE_OUT,   /* segments shall be given up: their live records move out */
    MOVE_PACK,  /* records that are not compressed, and could be, are: in segments
                   [from_segment, to_segment). What would not be smaller stays */
    MOVE_LOOK,  /* counts what the same might move */
    MOVE_SHARE, /* payloads that the store has more than once become blobs (maintenance/share.h) */
} GroupMoveKind;

/* An order of the cleaner: groups append live records anew, so that old segments can be
 * recycled. */
typedef struct GroupMove GroupMove;
struct GroupMove {
    GroupMoveKind kind;
    const uint64_t *segments; /* MOVE_OUT: ascending */
    size_t segment_count;
    uint64_t from_offset;         /* MOVE_OUT: records before it stay */
    struct SegmentCount *counted; /* MOVE_OUT: if set, records are added to it instead of moved */
    uint64_t from_segment, to_segment;
    uint64_t floor_segment;             /* MOVE_LOOK */
    uint64_t plain_bytes;               /* MOVE_LOOK, out: of records, */
    uint64_t plain_new_bytes;           /* and of these, from floor_segment on */
    uint64_t packed_bytes, frame_bytes; /* out: of records that were compressed; what they take */
    uint64_t bytes_left;                /* of log that may still be written */
    uint64_t room_min;                  /* with less room in the log, no bytes are left */
    uint64_t records, bytes;            /* out: that were moved, and of log that it took */
    uint64_t entries;                   /* out: that were appended */
    uint64_t entry_bytes;               /* of an entry, about: more may not fit into a segment */
    uint64_t piece_bytes;          /* at a time, at most that; changed by journal_move_pause_ns */
    bool is_cut_short;             /* out: there may be more */
    void (*done)(GroupMove *move); /* on home */
    /* Private: what journal_move_pause_ns knew last. */
    LogPosition head;
    uint64_t bytes_seen;
};

typedef struct GroupOps {
    /* Applies an entry: in order, once. owner holds the record's bytes (take a reference to keep
     * them); place is 0 for memory groups. In recovery context is NULL, and the group must send
     * nothing; its clock is record->time_ns. Work of more than a few milliseconds goes in steps:
     * journal_apply_again. */
    void (*apply)(JournalGroup *group, const Record *record, LogPosition place, Shared *owner,
                  const ProposalContext *context);

    /* The journal refuses an entry. context is never NULL. why:
     * - ERR_FULL: the disk has no space. ERR_IO: the log has failed.
     * - ERR_DENIED: the group is offline (offline.h).
     * - ERR_UNSURE: the log failed while it wrote the entry. A restart may find it until the log
     *   has resumed, so the client must not hear of a refusal yet.
     * - ERR_LEAD_LOST: the entry may still be committed, and then comes to apply without its
     *   context. The client gets no answer. */
    void (*refused)(JournalGroup *group, const Record *record, const ProposalContext *context,
                    Status why);

    /* Optional, if journal_notes_outcomes: the entry index_last is in the open batch. */
    void (*appended)(JournalGroup *group, const Record *draft);

    /* For replicated groups (replica.h). true: this replica leads and has applied all earlier
     * entries, so it may append. false: it has lost the lead; the journal says so before anything
     * else. */
    void (*lead)(JournalGroup *group, bool leads);
    /* give writes the group's state for a snapshot, without the log positions of this store. take
     * replaces the state with a snapshot, in recovery too; ERR_CORRUPT, ERR_VERSION. NULL: the
     * group cannot send a replica its data. */
    void (*give)(JournalGroup *group, Buf *out);
    Status (*take)(JournalGroup *group, Slice state);
    /* Optional: the group has data beside that state, which goes in chunks (snapshot.h). */
    const struct ReplicaSnapshotOps *snapshot;
    /* Optional, for an only voter without a leader. False: it does not stand for election yet. */
    bool (*may_lead_alone)(const JournalGroup *group);
    /* Optional: the leader has changed (journal_leader). */
    void (*leader)(JournalGroup *group);
    /* Optional. False: the journal drops the messages of that replica, as the group went on without
     * it. */
    bool (*accepts)(const JournalGroup *group, uint64_t from);

    /* Optional: names the group for the log. */
    void (*describe)(const JournalGroup *group, Buf *out);

    /* Optional: prefetches what an entry will need. Recovery calls step 0, then step 1, then apply,
     * with about 8 entries between them (LogPreview). A replica calls step 0 only. */
    void (*soon)(const JournalGroup *group, const Record *record, unsigned step);
    /* Optional, before each call of apply except in recovery. False: the entry needs the disk, and
     * the group has set awaits_disk. fetch then begins the reads of the entries behind it. */
    bool (*is_ready)(JournalGroup *group, const Record *record);
    void (*fetch)(JournalGroup *group, const Record *record);

    /* Recovery: the loaded checkpoint has this entry already. The group only notes its position, if
     * it is a live message. */
    void (*place)(JournalGroup *group, const Record *record, LogPosition place);
    /* Optional: recovery has read the log for a group with needs_log or is_rebuilding. The group
     * must count its records as live now, as the log recycles segments from its start on. */
    void (*placed)(JournalGroup *group);

    /* Optional, in recovery: the next entry is damaged. record has what its bytes say, unchecked.
     * It has no subject and place when only its index is known, and type 0 when its kind is unknown
     * too. */
    void (*lost)(JournalGroup *group, const Record *record, LogPosition place);
    /* Optional, for the only replica: a peer remembers more of the log than the start has found. */
    void (*rolled_back)(JournalGroup *group);

    /* Writes the state with every applied entry, for a checkpoint. */
    void (*save)(JournalGroup *group, Buf *out);
    /* Optional. False: the journal uses save. True: the group calls freeze->done later, and before
     * it leaves. */
    bool (*freeze)(JournalGroup *group, GroupFreeze *freeze);
    /* Optional, in recovery: memory is short. The group moves its index from the heap to a file
     * (journal_begin_index_file). */
    void (*write_index)(JournalGroup *group);
    /* Optional, a few times a second while publishers wait for memory or are refused: the group
     * frees what it would otherwise free only with its next message. It does not leave. */
    void (*forget_expired)(JournalGroup *group);
    /* Optional: the index files that a state of save or freeze needs. */
    IndexFileList (*index_files)(Slice state);

    /* Optional. False: the group has no records there. True: it appends them anew, but for damaged
     * ones, and calls move->done later, and before it leaves. */
    bool (*move)(JournalGroup *group, GroupMove *move);

    /* Loads what save or freeze wrote, before any entry. ERR_CORRUPT, ERR_VERSION. */
    Status (*load)(JournalGroup *group, Slice state);
} GroupOps;

typedef struct GroupPause GroupPause;
typedef struct GroupBacklog GroupBacklog;

/* offline.h */
typedef enum OfflineCause {
    OFFLINE_NONE,
    OFFLINE_LOG_DAMAGED,
    OFFLINE_INDEX_LOST,
    OFFLINE_INDEX_UNREADABLE, /* since the start: a snapshot or the next start repairs it */
} OfflineCause;

/* The first field of a stream or of the catalog. */
struct JournalGroup {
    Worker *home;
    const GroupOps *ops;
    uint32_t id; /* 0 = catalog; never used again after deletion */
    bool is_memory;
    bool is_reluctant; /* to lead: journal_set_reluctant */
    bool is_retired;   /* retire.h */
    bool awaits_disk;  /* set by the group: no entry is applied until journal_wake */
    /* Set by the group: its entry in steps can be applied anew to the state between two of them. */
    bool is_resumable;
    uint64_t index_last; /* given to the newest entry appended */
    uint64_t index_applied;
    uint64_t in_flight; /* appended, not yet applied or refused */
    uint64_t turn_ns;   /* its next turn at the disk (group_share.h); 0: it has had no bulk work */
    uint64_t index_loaded;   /* recovery: entries up to here are in the loaded checkpoint */
    uint64_t index_read;     /* recovery: of the newest entry that was read, loaded or not */
    uint64_t damages_seen;   /* recovery: pieces of damage before its newest entry */
    LogPosition last_place;  /* set by ops->load: the state has all entries up to here; 0 = none */
    bool is_index_file_lost; /* recovery: journal_note_index_file_lost */
    /* Recovery has made up a lost entry; it has applied the entries of a replica whose creation is
     * lost, committed or not. Such a state serves only if no other replica is left. */
    bool has_guessed, has_lost_replica;
    bool wants_index_file; /* set by the group: its next freeze must write a file */
    bool needs_log; /* set by ops->load: place wants the records up to index_loaded, from wherever
                       they lie in the log */
    struct Replica *replica; /* NULL: not replicated */
    /* Not 0: it has a part of the snapshot of that entry (snapshot.h). The group saves both. */
    uint64_t snapshot_index, snapshot_term;
    GroupPause *pause;     /* not NULL: what is appended waits */
    uint64_t held;         /* entries that wait, and reserved slots; in_flight counts them too */
    GroupBacklog *backlog; /* not NULL: an entry is being applied in steps, others wait for it */
    Link link;             /* in the journal's list of groups */
    /* Recovery, set by the group: not 0: its records count from the creation of that replica on. */
    uint64_t awaited_replica;
    uint64_t damaged_upto; /* of an only replica that has lost data: its last recovered entry */
    uint64_t rebuilt_from, rebuilt_end; /* generations of the index files that recovery wrote */
    OfflineCause offline;
    bool is_loss_accepted;
    bool is_rebuilding; /* from journal_begin_rebuild to the end of recovery */
    bool was_rebuilt;   /* from journal_begin_rebuild on */
};

typedef struct JournalOptions {
    LogOptions log; /* journal_store_open fills in what it knows itself: recovered, to_recover */
    uint64_t checkpoint_bytes; /* of log between two checkpoints; 0 = default 256 MiB */
    uint64_t cache_bytes;      /* per worker, of recent records; 0 = by the memory, up to 32 MiB */
    uint64_t scrub_interval_ns, scrub_rate; /* scrubber.h; interval 0 = only when asked for; rate in
                                               bytes a second, 0 = as fast as it goes */
    uint64_t clean_ns; /* between two looks at the log's segments; 0 = default 1 s */
    bool is_cleaned;   /* else segments are given up only when nothing in them is live */
    struct JournalProgress *progress;  /* NULL: nobody asks */
    uint64_t index_check_bytes;        /* see IndexCheck; 0 = all */
    bool watches_index_files;          /* index_watch.h: for the only store of a process */
    MemoryUse (*measure_memory)(void); /* store_memory.h; NULL: memory never runs short */
} JournalOptions;

/* Set-up, before workers start: opens the store, and one Journal for each working worker of all[]
 * (worker->journal).
 * out_report is filled by journal_store_recover: it stays valid until then. dir must be free of
 * other things: log/, bad/, SUPER.*, checkpoint.* are made in it. */
MUST_CHECK Status journal_store_open(const JournalOptions *options, Worker **all,
                                     LogReport *out_report, JournalStore **out_store);

/* What a recovered catalog says of its store. */
typedef enum StoreRole {
    STORE_EMPTY, /* there is no catalog */
    STORE_ALONE,
    STORE_MEMBER,
    STORE_STRANGER, /* it names the members of a cluster; none has this store's id, or not the one
                       whose replica it holds */
} StoreRole;

/* Set-up: replays the checkpoint and the log. find returns the group of an id, or NULL when the
 * group is deleted: the journal then skips its entries. The catalog's state and entries come first,
 * so find knows the groups that they create. damaged reports acknowledged bytes that cannot be
 * read. */
typedef struct JournalRecovery {
    void *cookie;
    JournalGroup *(*find)(void *cookie, uint32_t id);
    void (*damaged)(void *cookie, LogPosition at, uint64_t bytes);
    StoreRole (*role)(void *cookie); /* asked after the log was read; may be NULL */
    /* Damaged records whose headers name the wrong entry. Recovery adds them; the caller frees. */
    VEC(LogPosition) false_headers;
    /* What the log notes after its first damage, once a pass has read that far. Likewise. */
    OutcomeRuns outcomes;
    bool has_outcomes;
    uint32_t group_max; /* out: the highest group that they name */
} JournalRecovery;
/* ERR_AGAIN: the newest checkpoint lacks a file, or is not understood, and was set aside; or the
 * whole store of a cluster's member was; or replay has believed a false header, or has only read
 * the outcomes. Close, open anew, and pass the same recovery. */
MUST_CHECK Status journal_store_recover(JournalStore *store, JournalRecovery *recovery);
/* Any thread: recovery could not tell which records are live, so the log only grows. */
bool journal_store_needs_repair(const JournalStore *store);
/* Recovery has found damage in entries that the checkpoint may lack. */
bool journal_has_damage(const Journal *journal);
/* From ops->load: an index file that the checkpoint needs is lost, or a part of it that cannot be
 * had from the log. An older checkpoint stands on another one; without that, a replica fetches a
 * snapshot. */
void journal_note_index_file_lost(Journal *journal, JournalGroup *group);
/* From ops->load: the group makes its index again from the records, which the result reads. It may
 * write index files, of generation rebuilt_end, which it then raises. */
struct LogLookup *journal_begin_rebuild(Journal *journal, JournalGroup *group);
/* From ops->write_index. True: the group may write a file of generation rebuilt_end, as above. */
bool journal_begin_index_file(Journal *journal, JournalGroup *group);

MUST_CHECK Status journal_store_start(JournalStore *store);

/* A checkpoint now, though the log has not grown by much: before a stop, so that the next start
 * reads little. done runs on home when it is on disk, or cannot be made, or nothing is new. */
typedef struct CheckpointAsk {
    Mail mail; /* private */
    JournalStore *store;
    Worker *home;
    void (*done)(struct CheckpointAsk *ask);
} CheckpointAsk;
/* On ask->home, a started worker. One at a time; kept until done. */
void journal_store_checkpoint(CheckpointAsk *ask);
/* Asks for a checkpoint that begins after now. Returns its number, for journal_has_checkpoint. One
 * that fails is not repeated. */
uint64_t journal_want_checkpoint(Journal *journal);
bool journal_has_checkpoint(const Journal *journal, uint64_t number);
/* A checkpoint is saving the groups of this worker. */
bool journal_is_saving(const Journal *journal);
/* Any thread. What is being written for a checkpoint is given up as soon as possible: the process
 * ends. */
void journal_store_hurry(JournalStore *store);
/* The flag that journal_store_hurry raises. */
const struct AtomicCount *journal_is_hurried(const Journal *journal);
/* What index files are encrypted with; NULL: nothing is encrypted. */
const Cipher *journal_cipher(const Journal *journal);

/* Changes the operator's key of an encrypted store that is started; see log_set_key. Any thread. */
void journal_store_set_key(JournalStore *store, Slice key);

/* After the workers were joined and offload was stopped, and with no workers_drain after it:
 * commits what is left (no callbacks), closes. */
void journal_store_close(JournalStore *store);

/* On home (or in set-up). Groups register before their first entry and leave before they are freed;
 * entries in flight of a group that left are dropped when they come back, their contexts' pointers
 * given to ops->refused first (ERR_CLOSED). */
void journal_add_group(Journal *journal, JournalGroup *group);
void journal_remove_group(Journal *journal, JournalGroup *group);

/* On home. Proposes an entry: copies type, flags, time_ns, subject, headers and payload of draft,
 * and gives it the next index. It never fails here: ops->refused tells of a refusal, also when the
 * log is full or has failed. The journal applies the entry in a later turn; that of a memory group
 * at the submit step of this turn. is_small: the entry (a delete, an ack) passes when space is
 * low. */
void journal_append(Journal *journal, JournalGroup *group, const Record *draft,
                    const ProposalContext *context, bool is_small);

/* Refuses an entry instead: ops->refused runs at the submit step. */
void journal_refuse(Journal *journal, JournalGroup *group, const Record *draft,
                    const ProposalContext *context, Status why);

/* Appends a note: a record that concerns this store alone, such as where its records lie, and is
 * not replicated. A note must commute with entries: it names what it changes, and changes nothing
 * else. In an unreplicated group it is an entry like any other. */
void journal_note(Journal *journal, JournalGroup *group, const Record *draft,
                  const ProposalContext *context, bool is_small);

/* From ops->apply, not in recovery: the group has more to do for this entry. The journal calls
 * apply again in the next turn, with the same record and context. The group's later entries wait,
 * and so do checkpoints, unless is_resumable: a start finds the entry either applied or to be
 * applied. */
void journal_apply_again(Journal *journal, JournalGroup *group);
/* Ends awaits_disk. It applies nothing within the call. */
void journal_wake(JournalGroup *group);
/* From ops->apply: this entry has made as much work as so many more usual ones, of about a
 * microsecond each. The turn applies that many fewer. */
void journal_count_work(Journal *journal, uint64_t entries);

/* Pauses a group that is not paused: entries appended from now on wait, in their order, until
 * journal_resume. Calls drained once, maybe at once, when nothing else is in flight and no earlier
 * slot is reserved. Retiring or removing the group ends the pause without that call. */
void journal_pause(Journal *journal, JournalGroup *group,
                   void (*drained)(JournalGroup *group, void *cookie), void *cookie);
void journal_resume(Journal *journal, JournalGroup *group);
bool journal_is_paused(const JournalGroup *group);
/* journal_append past the entries that wait. */
void journal_append_past_pause(Journal *journal, JournalGroup *group, const Record *draft,
                               const ProposalContext *context, bool is_small);

/* Reserves a slot in the order of group for entries that the caller does not know yet: entries
 * appended from now on wait behind it. When the slot is first, the caller fills it with
 * journal_append_past_pause and leaves it. at_front runs when the end of a pause has made it
 * first. */
void journal_reserve_slot(Journal *journal, JournalGroup *group, Task *at_front);
bool journal_is_reserved_first(const JournalGroup *group);
void journal_leave_slot(Journal *journal, JournalGroup *group);

/* Locks a group behind what has been appended: later entries wait until journal_unlock with the
 * same key. The owner ends the lock with one entry of its own, by journal_append_past_pause. Locks
 * queue up like entries. */
void journal_lock(Journal *journal, JournalGroup *group, uint64_t key);
/* This locks ahead of all that waits. It does nothing if that lock is first already. */
void journal_lock_first(Journal *journal, JournalGroup *group, uint64_t key);
/* From ops->apply or ops->refused. Does nothing unless that lock is the first. */
void journal_unlock(Journal *journal, JournalGroup *group, uint64_t key);
/* If the group has locks: ends them, and refuses all entries that wait with ERR_LEAD_LOST. */
void journal_drop_locks(Journal *journal, JournalGroup *group);

/* For callers that keep a proposal: copies what it borrows to proposal_bytes at to. */
size_t proposal_bytes(const Record *draft, const ProposalContext *context);
void proposal_keep(Record *draft, ProposalContext *context, char *to);

/* Reads for this worker; see store/log/log.h. */
LogReader *journal_reader(Journal *journal);
Log *journal_log(Journal *journal);

/* For the files that a group's states need beside the checkpoint; good as long as the store. Those
 * that neither of the two newest checkpoints needs are removed. */
IndexFolder journal_index_folder(const Journal *journal, uint32_t group);
/* For index_stack_open. NULL after recovery. */
IndexCheck *journal_index_check(const Journal *journal);
/* A group with up to so many messages keeps their index in the checkpoint itself. */
uint64_t journal_inline_max(const Journal *journal);
/* One entry makes so many markers of expired messages, and a checkpoint holds so many for a group.
 */
uint64_t journal_markers_per_entry(const Journal *journal);
uint64_t journal_saved_markers_max(const Journal *journal);
/* Publishers wait for a checkpoint that frees memory, and so should whatever else grows. */
bool journal_awaits_memory(const Journal *journal);
/* In recovery, from ops->apply: the entry has taken much memory, so groups may write index files.
 */
void journal_relieve_start(Journal *journal);
/* NULL in tests. */
Offload *journal_offload(const Journal *journal);

/* After an entry of a move became durable: how long to wait for its next turn at the disk;
 * 0 = go on. */
uint64_t journal_move_pause_ns(Journal *journal, GroupMove *move);

/* A group wants its old records compressed (MOVE_PACK). has_old: it did not before. Any thread. */
void journal_ask_pack(Journal *journal, bool has_old);

/* OK, ERR_FULL or ERR_IO: whether a publish would be accepted now. */
Status journal_health(const Journal *journal);

/* The files of the log, the indexes and the checkpoints. Blocking, any thread. */
uint64_t journal_store_bytes(const JournalStore *store);

/* Reports and stats for monitoring. Any thread. */
typedef struct JournalSpace {
    uint64_t segments;                   /* of the log */
    uint64_t log_bytes;                  /* files of segments */
    uint64_t spare_bytes;                /* files of segments that wait for their next use */
    uint64_t live_bytes;                 /* of records, in segments */
    uint64_t dead_bytes;                 /* of records that two more checkpoints will give up */
    uint64_t moved_records, moved_bytes; /* by cleaning, since the start */
    uint64_t packed_bytes, frame_bytes;  /* of records that were compressed, since the start; what
                                            they took */
    uint64_t index_bytes;                /* of the index files, as of the newest checkpoint */
} JournalSpace;
void journal_store_space(const JournalStore *store, JournalSpace *out_space);
/* No checkpoint is due or being made, and cleaning has nothing to move. Clients have been idle for
 * some seconds then. */
bool journal_store_is_at_rest(const JournalStore *store);
