/* The files of journal/ share this header. Each worker has one Journal, which takes the entries of
 * that worker's groups to the store's one log, and applies them when they are durable. A
 * turn is one round of a worker's event loop.
 *
 * An entry's way begins with journal_append. It can wait in each of these queues:
 *
 *   Queue                   It waits                                  Until
 *   GroupPause.waiting      without an index, behind a pause, a       that ends (journal_pause.c)
 *                           lock or a reserved slot of its group
 *   Journal.open            encoded, with its index, in a batch       the turn ends, or the batch
 *                                                                     is full
 *   Journal.in_flight       with the log's thread                     the batch is synced
 *   Journal.in_flight       durable, at the front of that list        a turn has the budget for it
 *   JournalGroup.backlog    behind an entry of its group that takes   that one is applied
 *                           several turns, or needs the disk          (journal_backlog.c)
 *
 * Then GroupOps.apply gets it. A replicated group has no backlog: its durable entries wait in the
 * replica for their commit (raft/replica_private.h). Entries of a stream that is only in memory,
 * and those that are refused at once, skip the log. They wait in Journal.ready for the turn's end.
 *
 * Each appended entry is either applied or refused, exactly once, and never inside journal_append.
 * JournalGroup.in_flight counts those that are neither. A group's entries are applied in the order
 * of their indexes. Later entries build on earlier ones, so when the log refuses a batch, all
 * later batches of that worker are refused before any group may append again. */
#pragma once

#include "base/map.h"
#include "base/vec.h"
#include "io/atomic_count.h"
#include "io/timer.h"
#include "journal/journal.h"
#include "journal/outcomes.h"
#include "journal/progress.h"
#include "journal/raft/replica_bulk.h"
#include "journal/raft/replica_quiescence.h"
#include "journal/raft/replica_snapshot.h"
#include "journal/store_memory.h"
#include "journal/store_space.h"
#include "store/format/checkpoint.h"
#include "store/log/log_traces.h"

enum {
    /* A worker's batch is handed over when it has grown to this, even within a turn. */
    JOURNAL_BATCH_BYTES_MAX = 1024 * 1024,
    /* Messages of memory streams keep their whole batch alive, so these are smaller. */
    JOURNAL_MEMORY_BATCH_BYTES_MAX = 64 * 1024,
    /* Entries of memory groups (and refusals) that one turn delivers, and as many of the log's; the
       rest comes in the next one. */
    JOURNAL_ENTRIES_PER_TURN = 2048,
    /* When very many of the log's wait, a turn takes this share of them, so that it keeps up. */
    JOURNAL_WAITING_SHARE = 16,
    /* A checkpoint is made when the log has grown by this: a start reads no more than about that.
     */
    JOURNAL_CHECKPOINT_LOG_BYTES = 256 * 1024 * 1024,
    /* A checkpoint is also made after as many records as those bytes divided by this. Small records
     * take longer to replay than to read. */
    JOURNAL_CHECKPOINT_RECORD_SHARE = 256,
    /* A group keeps a message in the checkpoint for so many bytes of log between two of them. */
    JOURNAL_INLINE_SHARE = 32 * 1024,
    /* A leader keeps the log of so many checkpoints for a late follower, if the volume has room.
       A follower that is further behind gets a snapshot. */
    JOURNAL_RETAINED_CHECKPOINTS = 8,
    /* A checkpoint saves groups until one of these is passed, then lets the turn end. */
    JOURNAL_SAVES_PER_TURN = 64,
    JOURNAL_SAVE_BYTES_PER_TURN = 256 * 1024,
};

typedef struct JournalBatch JournalBatch;
typedef struct Checkpointer Checkpointer;
typedef struct Scrubber Scrubber;
typedef struct Cleaner Cleaner;
typedef struct CleanRound CleanRound;

/* An entry that is durable. */
typedef struct DurableEntry {
    const Record *record;
    LogPosition place; /* 0: of a memory group */
    Shared *owner;
    const ProposalContext *context;
} DurableEntry;

typedef enum BatchKind { BATCH_LOG, BATCH_MEMORY, BATCH_REFUSED, BATCH_KINDS } BatchKind;

/* Entries encoded back to back, and their contexts in the same order. */
struct JournalBatch {
    WriteBatch log; /* first */
    Journal *journal;
    Link link;                    /* journal->in_flight, or ->ready, or ->unused */
    size_t record_at, context_at; /* the next entry to deliver */
    Buf contexts;
    BatchKind kind;
    uint32_t refused; /* entries of Journal.refused */
    bool is_void;     /* refused by what was refused before it, while it is with the log */
};

struct Journal {
    Worker *home;
    JournalStore *store;
    LogReader *reader;
    TurnHook hook;
    Task more; /* a turn did not deliver everything */
    List groups;
    Link *marker;  /* of a checkpoint, among groups; NULL = none */
    List pauses;   /* GroupPause */
    List backlogs; /* GroupBacklog */
    List index_reads;
    JournalGroup *again;             /* whose entry is to be applied again */
    uint64_t work;                   /* journal_count_work, since the run of entries began */
    GroupBacklog *applying;          /* of the entry that is being applied, if it waited */
    JournalBatch *open[BATCH_KINDS]; /* NULL: nothing appended since the last one */
    Shared *scratch[BATCH_KINDS];    /* a buffer to encode into, kept from an earlier batch */
    size_t len_last[BATCH_KINDS];
    size_t batch_bytes_max; /* the log refuses a batch that fits into no segment */
    LogSource source;
    uint64_t refusals_seen; /* of source */
    bool is_refusing;       /* groups are being told of a refusal */
    bool lacks_room;        /* a message was refused in this turn, and later ones may build on it */
    uint64_t refused;       /* entries that the log never saw, as it had failed; not yet told */
    List in_flight;         /* with the log, or being delivered */
    unsigned submitted;     /* of these, with the log */
    /* Entries that the log has made durable, and that were delivered, since the start. Those in
     * between are in the first batches of in_flight. */
    uint64_t entries_durable, entries_delivered;
    uint64_t deliver_upto; /* entries_delivered goes no further in this turn */
    List ready;            /* memory batches and refusals, to be delivered at the submit step */
    List unused;
    Mail nudge; /* to all[0], which may sleep while others fill the log */
    LogPosition nudged_at;
    bool is_nudge_out, wants_nudge;
    uint64_t stored, state_bytes; /* journal_count_stored and _state, in this turn */
    bool has_taken_memory;        /* in this turn */
    CleanRound *round;            /* that is at work here; NULL = none */
    Forecasts *forecasts;
    PendingOutcomes outcomes;
    Map64 offline; /* journal_offline_groups */

    /* replica_private.h */
    List replicas, due, writing;
    List replicas_gone; /* freed when no caller uses them */
    Map64 replicas_by_group;
    JournalSnapshots snapshots;
    JournalBulk bulk;
    const struct ReplicaWire *wire;
    VEC(struct Proposal *) spare_proposals;
    struct Outbox *outbox; /* messages of this turn */
    bool has_damage;       /* the log, at the start */
    JournalTicks ticks;
    bool has_slow_disk; /* journal_set_slow_disk */
    bool was_full;      /* at the last tick */
    bool had_window;    /* likewise: it had so little room that its replies limited their leaders */
    unsigned fetches;   /* of entries, with the reader */
    List queued_fetches;
};

struct JournalStore {
    Worker **all;
    Log *log;
    char *dir;
    Offload *offload;
    Offload *readers;
    LogReport *report;
    JournalProgress *progress; /* may be NULL */
    Journal *journals;         /* [count]: of the working workers */
    Checkpointer *checkpointer;
    Scrubber *scrubber;
    Cleaner *cleaner;
    char *index_dir;
    IndexCheck index_check;
    struct IndexWatch *index_watch; /* may be NULL */
    uint64_t checkpoint_bytes;
    StoreSpace *space;
    StoreMemory *memory;
    Witness *witness;
    /* Checkpoints of this run, counted from 1: see journal_want_checkpoint. */
    AtomicCount checkpoint_wanted, checkpoint_begun, checkpoint_durable;
    /* Messages that snapshot transfers have stored or removed; as of the last checkpoint's
     * beginning; and as of the beginning of the last one that has ended, even by failing. */
    AtomicCount snapshot_messages, snapshot_messages_begun, snapshot_messages_saved;
    AtomicCount retired_groups; /* retire.h */
    bool syncs_always;
    AtomicCount is_hurried;
    AtomicCount moved_records, moved_bytes, index_bytes;
    AtomicCount snapshot_readers;          /* of snapshots that followers are being sent */
    AtomicCount packed_bytes, frame_bytes; /* records that were compressed; what they take */
    AtomicCount pack_asks;                 /* groups want compression that did not before */
    AtomicCount rest_head; /* of the log, when nothing was left to do; 0 = something is */
    bool is_started;
    bool is_index_file_lost;    /* recovery: see journal_note_index_file_lost */
    bool has_damage;            /* journal_has_damage */
    uint64_t loaded_generation; /* recovery: of the checkpoint */
    uint64_t loaded_bytes;      /* recovery: of its states */
    struct LogLookup *lookup;   /* while that is loaded; NULL: no index was rebuilt */
    bool lacks_checkpoint;      /* and the log is not complete */
    /* For offline.h. The maps are sets of group ids, and change only in recovery. */
    AtomicCount catalog_loss;
    Map64 unknown_groups, open_ends;
    Map64 lost_markers;     /* with their number as the value */
    Map64 unknown_replicas; /* those of the unknown groups that have replicated entries */
    int64_t recovered_ns;
    LogPosition recovered_floor;
    bool keeps_floor; /* on all[0] */
    /* For outcomes.h. They change only in recovery. */
    bool is_past_damage;
    OutcomeRuns outcomes;
    uint64_t damaged_bytes;
};

/* At each submit step of all[0]: see journal_store_is_at_rest. */
void journal_note_rest(JournalStore *store);

/* Journal part of a worker; set-up. */
void journal_init(Journal *journal, JournalStore *store, Worker *home, uint64_t cache_bytes);
void journal_done(Journal *journal);

/* checkpointer.c. The journal of all[0] calls it at each submit step; other workers wake that
 * one. */
Checkpointer *checkpointer_new(JournalStore *store, uint64_t log_bytes);
void checkpointer_free(Checkpointer *checkpointer);
/* What recovery found: the newest checkpoint; is_due: another one is wanted soon. */
void checkpointer_resume(Checkpointer *checkpointer, uint64_t generation, LogPosition floor,
                         bool is_due);
/* Recovery has written index files of generations below end. */
void checkpointer_skip_generations(Checkpointer *checkpointer, uint64_t end);
/* Recovery: the loaded checkpoint needs the index file. */
void checkpointer_keep_index_files(Checkpointer *checkpointer, const JournalGroup *group,
                                   Slice state);
/* No more checkpoints in this run. */
void checkpointer_disable(Checkpointer *checkpointer);
void checkpointer_enable(Checkpointer *checkpointer);
void checkpointer_consider(Checkpointer *checkpointer);
/* How far the log may grow before it is to be considered again. */
uint64_t checkpointer_step(const Checkpointer *checkpointer);
/* On all[0]: see journal_store_checkpoint. */
void checkpointer_ask(Checkpointer *checkpointer, CheckpointAsk *ask);

/* On any worker: snapshot transfers have to wait until a checkpoint has taken their messages off
 * the heap. */
bool checkpointer_lags_behind_snapshots(const JournalStore *store);

/* The next `count` checkpoints are made as soon as may be. */
void checkpointer_request(Checkpointer *checkpointer, unsigned count);

/* scrubber.c. Set-up; starts with the store. */
Scrubber *scrubber_new(JournalStore *store, const JournalOptions *options);
void scrubber_start(Scrubber *scrubber);
/* After offload was stopped. NULL-safe. */
void scrubber_free(Scrubber *scrubber);
/* None is being made, and none is asked for. */
bool checkpointer_is_idle(const Checkpointer *checkpointer);
bool checkpointer_is_disabled(const Checkpointer *checkpointer);
/* In a row, up to the last one. */
uint64_t checkpointer_failures(const Checkpointer *checkpointer);
/* Where the log's floor would be if nothing were kept for late followers. */
LogPosition checkpointer_own_floor(const Checkpointer *checkpointer);
/* This is the generation of the newest checkpoint. */
uint64_t checkpointer_generation(const Checkpointer *checkpointer);
/* What the states of the last one in this run took. */
uint64_t checkpointer_state_bytes(const Checkpointer *checkpointer);

/* Cleaner: has the groups move their records out of segments with little live data, so that the log
 * can recycle those. Lives on all[0]. interval_ns: between two looks. */
Cleaner *cleaner_new(JournalStore *store, uint64_t interval_ns);
void cleaner_free(Cleaner *cleaner);
/* At each submit step of all[0]. */
void cleaner_consider(Cleaner *cleaner);
/* Takes the next step for a tight log. is_low: publishes wait or are refused, so small gains count
 * too. False: no more room is to be expected. NULL-safe. */
bool cleaner_make_room(Cleaner *cleaner, bool is_low);
/* The last look found nothing to do, and nothing has changed since. */
bool cleaner_is_at_rest(const Cleaner *cleaner);

/* clean_round.c: asks all groups, one after the other, to move out of the segments. On all[0]. */
enum { CLEAN_SEGMENTS_MAX = 16 };
typedef struct CleanOrder {
    GroupMoveKind kind;
    uint64_t segments[CLEAN_SEGMENTS_MAX]; /* MOVE_OUT: ascending */
    size_t count;
    uint64_t from_offset; /* this and the next: as in GroupMove */
    struct SegmentCount *counted;
    uint64_t from_segment, to_segment, floor_segment; /* else */
    uint64_t bytes_max;                               /* of log that it may take */
    bool uses_reserve;
    bool ends_snapshots; /* nothing is moved: replica_end_snapshots */
} CleanOrder;
/* done: move says what was done; borrowed. */
CleanRound *clean_round_begin(JournalStore *store, const CleanOrder *order,
                              void (*done)(void *cookie, const GroupMove *move), void *cookie);
/* After the workers were joined. NULL-safe. */
void clean_round_free(CleanRound *round);
/* On group's home: it leaves. */
void clean_round_forget(CleanRound *round, const JournalGroup *group);

/* clean_pack.c: when records of groups that want compression are compressed. On all[0]; part of
 * the cleaner. */
typedef struct Packer {
    uint64_t asks;      /* when packed_to was last set back */
    uint64_t packed_to; /* segments before it were packed: what is not compressed there stays so */
    uint64_t target;    /* the floor shall come so far; 0 = wherever it is */
    unsigned waited;    /* checkpoints that were asked for to that end */
    LogPosition looked_head; /* of the log, when groups were asked last; 0 = never */
    bool is_due;             /* a round pays, or was cut short */
    bool is_roll_due;        /* it would, if the floor had passed what is there now */
} Packer;
typedef enum PackStep { PACK_NOTHING, PACK_ROUND, PACK_CHECKPOINT, PACK_ROLL } PackStep;
/* Before the floor, after a checkpoint. True: *out_order. */
bool packer_choose_old(Packer *packer, const JournalStore *store, CleanOrder *out_order);
/* While clients are idle; worth: of bytes. PACK_ROLL: the log shall go on in another segment. */
PackStep packer_choose(Packer *packer, const JournalStore *store, uint64_t worth,
                       CleanOrder *out_order);
/* A round of that order ended. */
void packer_note(Packer *packer, const CleanOrder *order, const GroupMove *move, uint64_t worth);
/* PACK_ROLL could not be: the head is small. */
void packer_note_unrolled(Packer *packer);

/* clean_erase.c: gives up the segments that hold erased messages or corrupt blocks. On all[0]; part
 * of the cleaner. */
typedef enum EraseCause { ERASE_FOR_MESSAGES, ERASE_FOR_CORRUPTION } EraseCause;
typedef enum EraseStage {
    ERASE_IDLE,
    ERASE_LEAVING,  /* the log leaves the head */
    ERASE_PASSING,  /* the floor passes the segments */
    ERASE_MOVING,   /* their live records move out */
    ERASE_DROPPING, /* the log gives them up */
    ERASE_WIPING,
} EraseStage;
/* The erasures up to that one, and all copies of their messages, lie up to that segment. */
typedef struct ErasureMark {
    uint64_t erasure, segment; /* 0: there is no mark */
} ErasureMark;
typedef struct Eraser {
    SegmentNumbers corrupt; /* that wait for a pass */
    EraseCause cause;
    EraseStage stage;
    unsigned looks;   /* in this stage */
    uint64_t erasure; /* the last one that the pass covers */
    SegmentNumbers due;
    size_t next, left; /* of these: the next one to be emptied; how many have stayed */
    uint64_t wipe;
    uint64_t written, wiped_before; /* bytes of the pass; of the log before it */
    uint64_t pause_end_ns, retry_ns;
    unsigned failures;         /* passes in a row after which segments stayed */
    ErasureMark before_backup; /* of the last backup that has begun */
    ErasureMark backed_up;     /* the same, if that backup had ended when the pass began */
    uint64_t leaving_ns;       /* since when a backup waits for the next head; 0: none does */
} Eraser;
typedef enum EraseStep {
    ERASE_NOTHING, /* the cleaner may do something else */
    ERASE_WAIT,
    ERASE_FILLER, /* the log needs a block to go on */
    ERASE_ROUND,  /* *out_order */
    ERASE_AGAIN,  /* private */
} EraseStep;
/* At each look at which no round and no checkpoint is under way. */
EraseStep eraser_step(Eraser *eraser, JournalStore *store, uint64_t interval_ns,
                      CleanOrder *out_order);
/* A pass is under way, or something new waits for one; and the disk allows it. */
bool eraser_has_work(const Eraser *eraser, const JournalStore *store);
void eraser_add_corrupt(Eraser *eraser, uint64_t segment);
void eraser_done(Eraser *eraser);

/* Room for count records of a replicated group in the open batch of the log, to be filled at once,
 * and where in the batch it begins. replica_on_written tells of them. Several records together must
 * not have more than batch_bytes_max. */
char *journal_reserve(Journal *journal, JournalGroup *group, size_t bytes, uint32_t count,
                      uint32_t *out_at);
/* The open batch of the log goes to it. */
void journal_hand_over(Journal *journal);

/* journal_pause.c */
struct GroupPause {
    Link link; /* in Journal.holds */
    JournalGroup *group;
    List waiting; /* HeldEntry */
    struct HeldEntry
        *hold; /* among them, where journal_pause began; NULL: only slots are reserved */
    void (*drained)(JournalGroup *group, void *cookie); /* of the pause; NULL: it was called */
    void *cookie;
};
void journal_keep_held(Journal *journal, JournalGroup *group, const Record *draft,
                       const ProposalContext *context, bool is_small, bool is_note);
/* After entries were delivered. */
void journal_check_pauses(Journal *journal);
/* The group leaves: what waits is refused. */
void journal_drop_pause(JournalGroup *group);
/* The replica has lost the lead. It refuses the entries that wait, as they build on what it knew
 * in that term, and it may lead again before the pause ends. */
void journal_refuse_held(Journal *journal, JournalGroup *group);

/* journal_backlog.c */
/* Applies it, or puts it behind those that wait. */
void journal_deliver(Journal *journal, JournalGroup *group, const DurableEntry *entry);
/* The group leaves: what waits is refused. */
void journal_drop_backlog(Journal *journal, JournalGroup *group);
/* Frees the backlogs without calling their groups. */
void journal_free_backlogs(Journal *journal);
/* An entry is applied in part, or one that lies before place has yet to be applied. */
bool journal_has_backlog_before(const JournalGroup *group, LogPosition place);
/* Where the first entry of its backlog lies; 0: it has none. */
LogPosition journal_backlog_place(const JournalGroup *group);
void journal_free_index_reads(Journal *journal);

/* While an entry waits for the disk, the group fetches for so many later ones. */
enum { JOURNAL_FETCH_ENTRIES = 64 };
static inline bool journal_group_is_ready(JournalGroup *group, const Record *record) {
    return !group->awaits_disk && (!group->ops->is_ready || group->ops->is_ready(group, record));
}
