/* What the files of the log share. Private to this folder.
 *
 * After log_start everything here belongs to the log thread, except the counters, and what the
 * helper thread gets by mail. With sync_interval it belongs to whoever holds the try_lock: the log
 * thread while it is awake, else a worker that writes for itself (log_write_here). The helper does
 * what takes long and nobody waits for: zero-filling the next segment, removing files, and the
 * syncs of sync_interval mode. Without threads (log_commit_now) its jobs run in place. */
#pragma once

#include "base/vec.h"
#include "io/atomic_count.h"
#include "io/disk.h"
#include "io/disk_share.h"
#include "io/io_memory.h"
#include "io/thread.h"
#include "io/try_lock.h"
#include "store/format/block.h"
#include "store/format/super.h"
#include "store/log/log.h"
#include "store/log/log_cipher.h"
#include "store/log/log_hold.h"
#include "store/log/log_stats.h"
#include "store/log/log_traces.h"
#include "store/log/log_zeros.h"

enum {
    LOG_SEGMENT_BYTES = 64 * 1024 * 1024,
    /* A store begins with small segments; each next one is four times larger until segment_bytes is
       reached. */
    LOG_SEGMENT_BYTES_FIRST = 4 * 1024 * 1024,
    /* A commit block takes no more than this, unless one batch is larger. */
    LOG_BLOCK_BYTES_MAX = 4 * 1024 * 1024,
    /* Used-up segments kept for recycling; more are removed. A checkpoint gives up four and more at
       once, which the log wants back before the next one: a new file is written twice. */
    LOG_SPARES_MAX = 6,
    /* When nobody writes. */
    LOG_SPARES_MAX_IDLE = 2,
    /* How often free space is looked at while writing, and while there is too little of it. */
    LOG_SPACE_CHECK_MS = 250,
    /* A worker whose write took longer (the system writes back, and makes writers wait) leaves
       writing to the log thread for the pause. */
    LOG_SLOW_WRITE_MS = 25,
    LOG_SLOW_WRITE_PAUSE_MS = 1000,
    /* After a failed write or sync: when to try to go on, at first and at most. */
    LOG_RESUME_MS_FIRST = 1000,
    LOG_RESUME_MS_MAX = 5000,
    /* Damaged blocks copied to bad/ in one start; the rest stays only in its segment. */
    LOG_BAD_BYTES_MAX = 256 * 1024 * 1024,
    /* Segments are counted for each range of so many numbers. After long use most ranges are empty,
       and a walk passes over them. */
    LOG_RANGE_SEGMENTS = 256,
};

typedef struct Segment {
    uint64_t number, bytes;
    bool is_dirty; /* of a spare: log_wipe.h */
    bool is_new;   /* a spare that this life has made: it has never held a block */
} Segment;

/* It has left Log.segments. */
typedef struct DeadSegment {
    uint64_t number, bytes;
    SegmentRemains remains;
} DeadSegment;

typedef struct LogHold {
    VEC(DeadSegment) segments;
    AtomicCount from, bytes_max, bytes, last_recycled, last_corrupt; /* any thread */
    AtomicCount delays_erasures, has_kept_from_wipe;
} LogHold;

typedef struct LogWipe {
    VEC(Segment) queue;  /* spares that wait for the helper, and are not in Log.spares */
    VEC(Segment) strays; /* dirty spares that failed, and may still exist: for the next wipe */
    unsigned jobs_out;   /* that wipe or remove a file */
    uint64_t dirty_end;  /* in the head: from here on it holds no old bytes */
    uint64_t taken;      /* of asked, what the log thread has seen */
    bool is_head_early;  /* the segment before the head was left for an erasure */
    AtomicCount asked, done, bytes, left_segment, stray_count; /* any thread */
} LogWipe;

/* Why nothing is written: the value of Log.is_failed. */
typedef enum LogFailure {
    LOG_FAILURE_NONE,
    LOG_FAILURE_SPACE, /* an overwrite needed space, and there was none */
    LOG_FAILURE_WRITE,
    LOG_FAILURE_SYNC,
    LOG_FAILURE_COMMIT, /* a write with its sync */
    LOG_FAILURE_SEGMENT,
    LOG_FAILURE_TAIL, /* what was acknowledged is not on the disk as it was written */
} LogFailure;

typedef struct LogCounts {
    AtomicCount commits, records, bytes, sync_ns, sync_buckets[LOG_SYNC_BUCKETS + 1];
    AtomicCount busy_ns, busy_since_ns; /* the second counts while batches are submitted */
} LogCounts;

struct Log {
    LogOptions options;
    char *dir, *log_dir, *bad_dir;
    DiskFile *lock;
    Super super;
    bool is_new, is_super_lost, is_super_half;
    bool may_have_copying_files; /* log_in_place.c: new files do not copy on write, old ones may */
    LogPosition floor_saved;     /* in both copies of SUPER */
    LogPosition reached;         /* by an earlier life: no position before it is used again */
    bool is_recovered;   /* before, nobody has said yet what is live: nothing may be recycled */
    AtomicCount keepers; /* log_keep_all */
    bool is_threaded;    /* between log_start and log_stop */

    VEC(Segment) segments; /* ascending; the last one is the head */
    VEC(Segment) spares;   /* named spare.<number>; only log_spares.c touches the list */
    uint64_t spare_number_last;
    bool is_spare_coming;
    uint64_t helper_bytes;        /* of the spares that the helper makes, wipes or removes */
    uint64_t awaited_spare_bytes; /* a block waits for a spare of this size; 0 = none does */
    uint64_t spare_failed_ns;     /* when making one failed last; 0 = did not */
    uint64_t shrink_bytes;        /* the next segment is due, no larger than this; 0 = not due */

    DiskFile *file; /* of the head segment */
    uint64_t offset, closed_bytes;
    uint64_t number_next, previous, durable;
    LogCipher cipher;
    LogZeros zeros;
    LogWipe wipe;
    LogHold hold;

    Mail *pending_first, *pending_last; /* batches waiting for a block */
    char *block;
    uint64_t block_cap;

    TryLock *try_lock;
    uint64_t write_here_from_ns; /* not before: a worker's write was slow */
    Mailbox *box;
    Thread *thread;
    Mailbox *helper_box;
    uint64_t unrefreshed_bytes; /* the helper's: of spares made since disk_refresh_free_bytes */
    Thread *helper;
    bool is_stopping, is_helper_stopping;
    uint64_t space_checked_ns, contended_until_ns;
    AtomicCount measures_due;        /* log_measure_now */
    uint64_t lent_ns, loan_pause_ms; /* log_lend.c */
    uint64_t sync_due_ns;            /* sync_interval: 0 = nothing written since the last one */
    bool is_sync_running;
    unsigned jobs_out;

    /* While a try to go on is out, what it needs belongs to the helper (log_resume.c). */
    uint64_t resume_at_ns, resume_wait_ns; /* 0 = not failed */
    Mail *seal_waits;                      /* LogWait, newest first */
    LogPosition life_from; /* where this life, or the last going on, began to write, */
    uint64_t life_number;  /* and with which block */
    bool is_resuming;

    /* Any thread. */
    AtomicCount records; /* read by this life's recovery and written since */
    AtomicCount head, floor, bytes_used, spare_bytes, is_full, is_failed, is_contended;
    AtomicCount file_bytes, capacity; /* as last measured; the second with the free space */
    AtomicCount segment_max, free_min, free_for_spares, spare_bytes_min, tight_room; /* LogLimits */
    AtomicCount last_block, is_end_asked;
    AtomicCount size_goal;       /* 0: none */
    AtomicCount wasteful_bytes;  /* a log of this size is mostly dead; 0: not known */
    AtomicCount submitted_bytes; /* of batches that are not given back yet */
    DiskShare *share;
    AtomicCount is_helper_awaited; /* commits wait for its job, or the log stops */
    LogCounts counts;
    LogTraces *traces;
    AtomicCount wakes;                     /* wake mails on their way: one is enough */
    AtomicCountTable *live, *dead, *sizes; /* by segment number - base */
    AtomicCountTable *ranges; /* by that / LOG_RANGE_SEGMENTS: how many segments exist */
    uint64_t base;
};

/* log_stats.c: disk_sync, or disk_write_durably to the head, and how long it took; a block was
 * written. */
MUST_CHECK Status log_sync_file(Log *log, DiskFile *file);
MUST_CHECK Status log_write_durably(Log *log, const struct iovec *part);
void log_count_commit(Log *log, const BlockHead *head, uint64_t bytes);
/* Before submitted_bytes rises, and before it falls. */
void log_count_submit(Log *log);
void log_count_return(Log *log, uint64_t bytes);

/* Where a new block may go: rolls to the next segment when need does not fit. ERR_FULL: no space
 * for one; ERR_IO: the log has failed. */
MUST_CHECK Status log_make_room(Log *log, uint64_t need);
/* Removes the file that a failed roll may have left: it may hold old bytes (log_wipe.h). */
MUST_CHECK Status log_undo_roll(Log *log);
/* Puts segment files that hold nothing needed any more among the spares. */
void log_recycle(Log *log);
/* For a start that finds no spare, as in a restored store. The old segments that a backup has kept
 * may hold messages that were erased since. They are removed before any spare is made, so a start
 * after a crash goes on with it. If an erasure is pending, its pass wipes them instead. */
void log_remove_old_segments(Log *log);
/* Adds a file of log/ found at start. */
void log_add_segment(Log *log, uint64_t number, uint64_t bytes);
/* Number of the first block in the segments behind segment, as far as their first pages tell; 0 =
 * there is none. */
uint64_t log_number_after(const Log *log, const Segment *segment);
/* The empty segment files after `keep` segments become spares. */
MUST_CHECK Status log_retire_empty(Log *log, size_t keep);
MUST_CHECK Status log_open_head(Log *log, DiskFile **out_file);
/* Nothing is written to the head segment any more: gives back what lies behind bytes. */
void log_cut_head(Log *log, uint64_t bytes);
/* Cleaning counts on the room of a cut, so a power cut must not take it back. Only for a file
 * without unsynced records, where a failure loses nothing else. */
void log_sync_cut(const Log *log, DiskFile *file);
/* log_lend.c: a block needs its room in one piece. Truncates the spares and the head until the free
 * space has that, if they hold enough. */
void log_free_space_for_block(Log *log, uint64_t bytes);
/* With less than half of this, a volume counts as having no free space. */
uint64_t log_loan_bytes_min(const Log *log);
/* log_space.c: how many spares stay while clients write. */
size_t log_spares_max(const Log *log);
void log_measure_space(Log *log);

/* log_spares.c */
/* Pointers to spares are borrowed until one is kept, taken or removed. */
size_t log_spare_count(const Log *log);
const Segment *log_spare_at(const Log *log, size_t index);
/* Its file exists. */
void log_keep_spare(Log *log, Segment spare);
/* It leaves the list, and the last one takes its index. The file is the caller's. */
Segment log_take_spare(Log *log, const Segment *spare);
void log_spares_done(Log *log);
/* The smallest one with room for bytes, or NULL. */
const Segment *log_find_spare(const Log *log, uint64_t bytes);
/* This returns such a spare, cut to a segment's size. It is made if there is none, and NULL means
 * that there is no space. */
const Segment *log_get_spare(Log *log, uint64_t need);
/* Measures the free space when it is time to, and acts on it. */
void log_check_space(Log *log);
void log_ask_for_spare(Log *log, uint64_t bytes_min);
void log_on_spare_made(Log *log, Segment spare, Status status);
/* Bytes of the next spare to be made; 0: there is no space for one of bytes_min. */
uint64_t log_next_spare_bytes(const Log *log, uint64_t bytes_min);
void log_cut_spare(Log *log, const Segment *spare, uint64_t bytes);
/* max: how many stay, unless LogLimits.spare_bytes_min takes more. */
void log_remove_spares(Log *log, size_t max);

/* The two steps from a segment's file to a spare. */
bool log_rename_to_spare(Log *log, uint64_t segment);
void log_add_spare(Log *log, DeadSegment dead);

/* log_in_place.c: at a start, once the files are listed. */
void log_prepare_overwrites(Log *log);
/* False: its file copies on write and a new one would not, as after a restore or an upgrade. */
bool log_may_reuse_spare(const Log *log, Segment spare);
/* Frees the space of one at once, for a write that found none. False: there is no spare. */
bool log_give_up_spare(Log *log);

/* log_hold.c */
void log_hold_add(Log *log, DeadSegment dead);
/* Releases what is no longer wanted, or exceeds a limit. */
void log_hold_review(Log *log);
/* For a wipe; and how many files it could not get, besides those that wait for a backup. */
void log_hold_release_dirty(Log *log);
size_t log_hold_count_due(const Log *log);

/* log_helper.c */
void log_helper_run(void *cookie);
/* The spare that is coming no longer yields the disk to small writes. */
void log_hurry_helper(Log *log, bool is_hurried);
void log_helper_stop(Log *log);
void log_submit_make(Log *log, Segment spare, DiskZeros zeros);
void log_submit_zeros(Log *log, ZerosPiece piece);
void log_submit_remove(Log *log, Segment spare);
void log_submit_wipe(Log *log, Segment spare);
void log_submit_resume(Log *log);
/* sync_interval: starts a sync of everything written so far. */
void log_begin_sync(Log *log);
/* Hands the head's file over to be synced and closed. */
void log_retire_file(Log *log, DiskFile *file);

/* By whoever writes. Nothing more is written until log_resume.c has found the disk to work. */
void log_fail(Log *log, LogFailure why);
void log_run(void *cookie);
void log_take_mail(Log *log);
void log_wake(Log *log);
void log_publish_head(Log *log);

/* log_wipe.c: begins to wipe the next spare, and wipes a piece of the head if that is asked for. */
void log_wipe_some(Log *log);
/* Cuts off what lies behind log->offset, or else leaves it to the next pass. True: old bytes went,
 * which a power cut brings back until the file is synced. */
bool log_cut_rest_of_head(Log *log);
/* More pieces follow. */
bool log_is_wiping_head(Log *log);
/* log_leave_segment has named the head, and the head has a block. */
bool log_is_leaving_head(const Log *log);
/* Before the log goes on in the next segment. */
MUST_CHECK Status log_wipe_rest_of_head(Log *log);
MUST_CHECK Status log_wipe_file(Log *log, const char *path, uint64_t bytes);
void log_on_spare_wiped(Log *log, Segment spare, Status status);
void log_on_spare_not_removed(Log *log, Segment spare, Status status);
/* The spare is not in Log.spares any more, but its file may still exist. */
void log_note_stray(Log *log, Segment spare);

/* log_wait.c: the log is sealed; it is closed. */
void log_end_waits(Log *log);
void log_drop_waits(Log *log);

/* log_resume.c: tries to go on when it is time to. Runs on the log thread. */
void log_consider_resume(Log *log);
/* On the helper, with the log lent to it: OK, and the next block goes to a new segment; else why
 * not. */
MUST_CHECK Status log_try_resume(Log *log);
/* Back on the log thread. */
void log_tried_resume(Log *log, Status status);

/* A write or sync has returned that status. */
static inline LogFailure log_failure_of(Status status, LogFailure otherwise) {
    return status == ERR_FULL ? LOG_FAILURE_SPACE : otherwise;
}

static inline Segment *log_head_segment(Log *log) {
    return &log->segments.at[log->segments.len - 1];
}
