/* Log: one append-only log per store directory, shared by all groups, with group commit on a thread
 * of its own.
 *
 * Workers submit batches of whole records; the log thread packs all that wait into one commit
 * block, writes and syncs it, and mails each batch back with its place. One sync in flight; what
 * arrives meanwhile forms the next block. docs/internals/format.md draws the formats. */
#pragma once

#include <stdint.h>

#include "base/buf.h"
#include "base/shared.h"
#include "io/atomic_count.h"
#include "io/mailbox.h"
#include "io/worker.h"
#include "store/format/cipher.h"
#include "store/format/record.h"

typedef struct Log Log;

typedef struct LogOptions {
    const char *dir;           /* made when absent */
    uint64_t segment_bytes;    /* 64 MiB unless a test says otherwise */
    uint64_t sync_interval_ns; /* 0 = sync before each acknowledgement (default) */
    CipherOptions cipher;      /* its keys are needed until log_open_dir returned */
    struct Offload *offload;   /* for log_reader_fetch; NULL: it reads at once */
    struct Offload *readers;   /* takes its place for reads that clients wait for; may be NULL */
    struct AtomicCount *recovered,
        *to_recover;                    /* segments, while log_recover runs; NULL: not told */
    bool is_read_ahead;                 /* log_recover has a thread that reads what comes next */
    uint64_t hold_from, hold_bytes_max; /* until log_hold_from is called (log_hold.h) */
} LogOptions;

typedef struct LogReport { /* what recovery found */
    uint64_t blocks, records, segments;
    uint64_t damaged_records; /* acknowledged and unreadable: reported, kept in bad/ */
    uint64_t torn_bytes;      /* an unfinished last write, never acknowledged */
    Buf text;                 /* one line per finding, for the log */
    /* Set by the visitor: it will read the log again. Recovery then leaves the log's end as it is,
     * and returns ERR_AGAIN. */
    bool is_first_pass;
} LogReport;

/* Recovery calls each record in log order. For damage damaged_bytes is not 0: what is unreadable at
 * `at`; record is NULL, or, when it is one record whose lengths still make sense, what its bytes
 * say, unchecked. The visitor's bytes are borrowed for the call. */
typedef void LogVisitor(void *cookie, const Record *record, LogPosition at, uint64_t damaged_bytes);

/* NULL, or: the record will be delivered soon, after about 16 others (step 0) or 8 (step 1): what
 * that will need can be brought near. Borrowed for the call. Not every record is told. */
typedef void LogPreview(void *cookie, const Record *record, unsigned step);

/* ERR_BUSY: another process has the directory. ERR_VERSION: written by a newer version, or not
 * ours: untouched. ERR_DENIED: encrypted, and the key is missing or wrong, or is lost with both
 * copies of SUPER: untouched. ERR_IO, ERR_FULL. Does not start the thread. */
MUST_CHECK Status log_open(const LogOptions *options, LogVisitor *visit, void *cookie,
                           LogReport *out_report, Log **out_log);
/* This opens in two steps, for whoever needs the Log before its records are replayed. Between the
 * two only log_close, log_reader_new, log_has_reached, log_add_live and log_drop_live are
 * allowed. */
MUST_CHECK Status log_open_dir(const LogOptions *options, Log **out_log);
/* Before log_recover: a checkpoint shows that the log was so long. If it has lost its end, it goes
 * on behind that position: states name earlier ones, and a start does not read them. */
void log_has_reached(Log *log, LogPosition position);
/* Records before `from` need not be delivered, and segments that end before it are not read (unless
 * the newest block is in them): 0 = everything. */
MUST_CHECK Status log_recover(Log *log, LogPosition from, LogVisitor *visit, LogPreview *soon,
                              void *cookie, LogReport *out_report);
void log_report_done(LogReport *report);

/* After log_stop, or without log_start. Batches submitted and not committed are lost: their owner
 * frees them. */
void log_close(Log *log);

MUST_CHECK Status log_start(Log *log);
/* Commits what was submitted, syncs, ends the thread. */
void log_stop(Log *log);

/* Whose batches build on one another: what was made before a refusal was known is refused too, so
 * that nothing counts whose ground was refused. Zero-initialised; the log's once a batch was
 * submitted. */
typedef struct LogSource {
    uint64_t refusals; /* batches refused though all refusals before were seen */
    AtomicCount skips_wake;
} LogSource;

/* On the source's home. True: the next batch that comes back durable does not wake it, as it must
 * wait for another event anyway. False takes that back; a batch that has come meanwhile keeps the
 * worker from sleeping. */
void log_skip_wake(LogSource *source, bool skips);

/* A batch: whole records, back to back, each padded to 8 bytes, written by one worker. */
typedef struct WriteBatch WriteBatch;
struct WriteBatch {
    Mail mail; /* private: how it goes to the log thread and back */
    Worker *home;
    Shared *bytes; /* whole records; the batch holds a reference */
    size_t len;    /* used part of bytes */
    uint32_t record_count;
    uint32_t unread_count; /* of those, records that nobody is expected to read soon */
    bool needs_sync;       /* with sync_interval too, it comes back after a sync */
    LogPosition place;     /* out: of its first record; the others follow in order */
    Status status; /* out: OK = durable (or written, with sync_interval); ERR_FULL, ERR_IO: nothing
                      of it counts */
    void (*done)(Worker *home, WriteBatch *batch); /* on home; takes batch */
    bool is_unsure;    /* out: with ERR_IO: its write failed, and may have left it on the disk */
    LogSource *source; /* NULL: its batches do not build on one another */
    uint64_t refusals_seen; /* of source, when the first record of it was made */
    Log *log;               /* private */
};

/* Any worker. len <= RECORD_BYTES_MAX + some; a worker keeps its batches below 4 MiB unless one
 * record is larger. */
void log_submit(Log *log, WriteBatch *batch);
/* Any thread, relaxed: a batch that is submitted now waits until so many bytes are written. */
uint64_t log_submitted_bytes(const Log *log);
/* Any thread. The log tells it how long each commit takes (io/disk_share.h). */
struct DiskShare *log_disk_share(const Log *log);

/* With sync_interval, instead of log_submit: writes batch on the calling worker, which saves both
 * hand-overs. Place and status are set then, done is not called. False, and nothing has happened,
 * when it would have to wait: submit it. The worker has no batch submitted that is not back. */
MUST_CHECK bool log_write_here(Log *log, WriteBatch *batch);

/* For who must not say that an unsure batch was refused before that is certain. */
typedef struct LogWait LogWait;
struct LogWait {
    Mail mail; /* private */
    Log *log;  /* private */
    Worker *home;
    void (*done)(Worker *home, LogWait *wait); /* on home; takes wait */
};
/* Any worker. done is called when the log is sealed before all that is unsure now: no start will
 * ever read it. When the log does not go on before it is closed, wait is freed (mem_free). */
void log_wait_for_seal(Log *log, LogWait *wait);

/* Without a thread (tests, simulation): commits everything submitted so far and calls done
 * directly. */
void log_commit_now(Log *log);

/* Any thread, relaxed: the log cannot get its next segment, or the volume has less than
 * LogLimits.free_min. It still writes what fits. */
bool log_is_full(const Log *log);
/* Any thread: a write or sync failed; everything is refused until the disk is found to work again
 * (log_resume.c), at the latest 5 s after it does. */
bool log_is_failed(const Log *log);
/* Any thread: of what the log failed; static. */
const char *log_failure_text(const Log *log);
const char *log_dir(const Log *log);

/* Live bytes: the group that keeps a record says so, and says when it is dead. A segment with
 * nothing live that lies wholly before the floor is recycled (by the log thread, which zero-fills
 * nothing anew: block headers tell old from new). */
void log_add_live(Log *log, LogPosition place, uint64_t bytes);  /* any thread */
void log_drop_live(Log *log, LogPosition place, uint64_t bytes); /* any thread */

/* The record is live only until two more checkpoints are made: it counts as live and as dead, until
 * log_drop_dead takes it from both. Any thread. */
void log_add_dead(Log *log, LogPosition place, uint64_t bytes);
void log_drop_dead(Log *log, LogPosition place, uint64_t bytes);
/* It is needed again: takes log_add_dead back. Any thread. */
void log_revive(Log *log, LogPosition place, uint64_t bytes);

typedef struct LogSegment {
    uint64_t number, bytes; /* of its file */
    uint64_t live;          /* without what is dead */
    uint64_t dead;
} LogSegment;
/* The first segment whose number is >= from. False: there is none. Any thread. */
bool log_segment_at(const Log *log, uint64_t from, LogSegment *out_segment);
/* What the log can write beyond the submitted batches: in the head, in spare segments, and in the
 * free space that it may take. Any thread. */
uint64_t log_room(const Log *log);
/* This counts the files of spare segments. Any thread may ask. */
uint64_t log_spare_bytes(const Log *log);
/* Nobody writes: only two spare files stay, or LogLimits.spare_bytes_min. Any thread. */
void log_trim_spares(Log *log);
/* A checkpoint finds no space, without which none comes back: the disk gets a part of what is
 * kept for the log's next blocks. Any thread. */
void log_lend_space(Log *log);
/* The next block goes to a new segment of about that size; larger spare files are removed. Any
 * thread. */
void log_shrink(Log *log, uint64_t segment_bytes);
/* Any thread, relaxed: it is full, or has less room than LogLimits.tight_room. */
bool log_is_tight(const Log *log);
/* With sync_interval: what was written from `from` on is brought to disk. Blocking, any thread. */
MUST_CHECK Status log_sync_from(const Log *log, LogPosition from);

/* Where the next block will go at the earliest. Any thread. */
LogPosition log_head(const Log *log);
/* Number of the last block that was written; never below one that was acknowledged. Any thread. */
uint64_t log_last_block(const Log *log);
/* Everything before floor that is not live is covered by two durable checkpoints. Any thread; only
 * rises. */
void log_set_floor(Log *log, LogPosition floor);
/* SUPER is soon to say how far the log has come, so that a start notices if it is shorter. Any
 * thread. */
void log_save_end(Log *log);
/* Any thread. No segment is recycled until as many calls of log_end_keeping, since what is live is
 * not known for certain. */
void log_keep_all(Log *log);
void log_end_keeping(Log *log);
bool log_keeps_all(const Log *log);
/* NULL: nothing is encrypted. Borrowed; any thread, until log_close. */
const Cipher *log_cipher(const Log *log);
/* The log is encrypted and was started. The key is this one from now on, and at the next start;
 * only how it is wrapped changes. Any thread may call this, and it logs when it is done. */
void log_set_key(Log *log, Slice key);
/* Random, 16 bytes, made at the first start. After log_recover. Any thread. */
const uint8_t *log_store_id(const Log *log);
/* After log_open_dir: no segment was ever given up, so that the log alone tells everything. */
bool log_is_complete(const Log *log);
/* After log_open_dir: a checkpoint has set a floor, or SUPER was lost and cannot tell. */
bool log_may_have_had_floor(const Log *log);
/* The room that blocks may have had which are missing from offset to the end of a segment. Its file
 * may have been cut, so it counts as a whole segment at least. */
uint64_t log_lost_end_bytes(const Log *log, uint64_t file_bytes, uint64_t offset);
/* As last set, now or before the restart. Any thread. */
LogPosition log_floor(const Log *log);
/* Bytes of segments from `after` up to the head. Any thread. */
uint64_t log_bytes_after(const Log *log, LogPosition after);
/* Records that log_recover delivered and that were written since. Any thread. */
uint64_t log_records(const Log *log);
uint64_t log_segment_bytes(const Log *log);
/* These tell a segment's size, which is 0 when there is none of that number (any more), and what is
 * live in it. Any thread may ask. */
uint64_t log_size_of(const Log *log, uint64_t segment);
uint64_t log_live_bytes(const Log *log, uint64_t segment);
/* Bytes in the log's segments: those that hold something live or not yet covered by checkpoints.
 * Any thread. */
uint64_t log_bytes_used(const Log *log);

/* LogReader: reads records for one worker, with a cache of the newest batches and of what was read.
 */
typedef struct LogReader LogReader;
LogReader *log_reader_new(Log *log, Worker *home, size_t cache_bytes);
/* After offload was stopped. A fetch that has not come back ends with ERR_CLOSED, and its done must
 * only free what it owns. */
void log_reader_free(LogReader *reader);

/* Puts a durable batch into the cache (takes a reference of its own). For a batch that has only
 * unread records the cache does not grow beyond an eighth of its size. */
void log_reader_keep(LogReader *reader, const WriteBatch *batch);

/* While memory is scarce, the cache has an eighth of its size. */
void log_reader_set_frugal(LogReader *reader, bool is_frugal);

/* A record whose length is not known takes no more than this. */
enum { LOG_UNSIZED_MAX = 64 * 1024 };

/* OK: *out_record borrows from *out_owner, which the caller unrefs. ERR_AGAIN: not in memory: use
 * log_reader_fetch. ERR_CORRUPT: damaged. bytes = record_bytes of it, as known when it was written;
 * 0: not known (LOG_UNSIZED_MAX), likewise below.
 */
MUST_CHECK Status log_reader_peek(LogReader *reader, LogPosition place, size_t bytes,
                                  Record *out_record, Shared **out_owner);
/* Will be peeked at: begins to bring it into the processor's caches, if it is in the newest. */
void log_reader_prefetch(const LogReader *reader, LogPosition place, size_t bytes);
/* This peeks for whoever does not know how long the record is. ERR_AGAIN may also mean that it is
 * not whole. */
MUST_CHECK Status log_reader_look(LogReader *reader, LogPosition place, Record *out_record,
                                  Shared **out_owner);
/* Blocking; for start-up and offload. */
MUST_CHECK Status log_reader_read(LogReader *reader, LogPosition place, size_t bytes,
                                  Record *out_record, Shared **out_owner);
/* Reads it (and what follows it) on offload into the cache; then done(cookie, status) runs on the
 * home worker. */
void log_reader_fetch(LogReader *reader, LogPosition place, size_t bytes,
                      void (*done)(void *cookie, Status status), void *cookie);
