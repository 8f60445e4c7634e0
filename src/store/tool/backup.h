/* Backup of a whole store into a directory, and back.
 *
 * The target has the files of a store: SUPER, checkpoints, and of each log segment the part that
 * holds blocks; and BACKUP, which tells that a run was finished. Another run into the same
 * target writes only what is new. Nothing is taken away from a target, so that the past can be had
 * back: segments that the store recycled and older checkpoints stay.
 *
 * The store may be in use. Index files are copied first, then the log, which only grows, then the
 * checkpoints that the store has had all that time. If it has dropped them, it may have given up a
 * segment that they need: the run copies the log that is new, and tries newer ones. */
#pragma once

#include <stdint.h>

#include "base/buf.h"
#include "base/map.h"
#include "base/status.h"
#include "io/atomic_count.h"

/* A restore to an earlier point begins another history of the store, which the upper half of its
 * epochs names. */
enum { BACKUP_HISTORY_SHIFT = 32 };

#define BACKUP_UNFINISHED_RESTORE                                                                  \
    "a restore into it did not finish: empty the directory and restore again"

#define BACKUP_ON_SAME_FILE_SYSTEM                                                                 \
    "the backup is on the same file system as the store, so one failed disk loses both"

typedef struct BackupReport {
    int64_t time_ns; /* when the run began */
    uint64_t segments, segments_written, bytes_written, last_block;
    uint64_t damaged_blocks, damaged_checkpoints, damaged_index_files;
    uint64_t repaired_files; /* this and the next: of backup_repair */
    bool is_target_damaged;  /* still, after the run */
    bool is_of_other_store;  /* with ERR_EXISTS: the target backs up another store or history */
    const char *why;         /* of a failure */
    char unknown_folder[64]; /* with ERR_VERSION: the one that is in the way, if any; may be cut */
} BackupReport;

/* ERR_NOT_FOUND: no store; ERR_BUSY: another backup writes there, or the store changes too fast;
 * ERR_EXISTS: the target holds something else; ERR_VERSION, ERR_IO, ERR_FULL. */
MUST_CHECK Status backup_run(const char *dir, const char *target, BackupReport *out_report);
/* This works like backup_run, but it reads the whole target too, and replaces what is damaged there
 * and whole in the store. */
MUST_CHECK Status backup_repair(const char *dir, const char *target, BackupReport *out_report);

typedef struct BackupOptions {
    bool is_repair;
    const AtomicCount *is_stopped; /* not 0: the run ends with ERR_CLOSED. May be NULL */
    /* Called when all is copied: appends JSON members for BACKUP. May be NULL. */
    void (*describe)(void *cookie, const char *target, Buf *out);
    void *cookie;
    uint64_t free_min; /* of the store's volume: the run fails, and removes its new files, rather
                          than take it */
} BackupOptions;
MUST_CHECK Status backup_run_with(const char *dir, const char *target, const BackupOptions *options,
                                  BackupReport *out_report);

typedef struct StoreScan StoreScan;
/* Opens a store, unless a backup would not have all of it. Fails as backup_run does;
 * store_scan_done is due even then. */
MUST_CHECK Status backup_open_store(const char *dir, StoreScan *out_scan, BackupReport *report);

typedef struct RestorePoint {
    bool has_time;
    int64_t time_ns;     /* up to the first entry of the log with a later time, without it */
    uint64_t last_block; /* up to that block (commit) with it; 0 = all */
    Slice key;      /* of the store, when it was encrypted: needed for a point in time or a block */
    bool needs_key; /* also for the newest state */
    uint64_t early_block; /* the blocks up to it were written before time_ns, whatever they say */
    uint64_t early_checkpoint; /* and so were the checkpoints up to this one */
    int64_t cluster_ns;        /* the point that a member tells the others, without has_time */
    bool is_latest; /* nobody chose the time: it is the last that the cluster's backups reach */
    /* The target is a temporary folder in dir, and loses its segments and index files. The caller
     * sets and clears the file RESTORING. */
    bool is_download;
    /* The download lacks chunks of these segments. Their missing blocks are damage, and no gap. */
    const uint64_t *damaged_segments;
    size_t damaged_count;
    /* May be NULL. Gets the index of each group's first entry that is left out, if that entry is
     * itself later than time_ns. */
    Map64 *out_next_indexes;
} RestorePoint;
typedef struct RestoreReport {
    uint64_t segments, records, last_block, checkpoint;
    int64_t last_time_ns;
    int64_t begin_ns; /* of the first entry behind the last gap */
    int64_t end_ns;   /* how far the backup reaches; 0: not known, or beyond the point */
    uint64_t damaged_blocks;
    bool is_mark_lost; /* BACKUP cannot be read: nothing tells whether the log's end is there */
    const char *why;
    int64_t first_time_ns; /* with ERR_RANGE: of the first entry, before which there is nothing to
                              be had back; 0 = it is not known from when on there is */
    int64_t gap_time_ns; /* with ERR_RANGE: of the newest entry before the gap that is in the way; 0
                            = there is none */
    char loss[64]; /* with ERR_RANGE: what the target has lost, as "log/3.log is missing", if that
                      is in the way; else empty */
} RestoreReport;
/* ERR_EXISTS, with report->why: a restore would refuse dir. */
MUST_CHECK Status backup_check_empty(const char *dir, RestoreReport *report);
/* Makes dir, which must not exist or be empty. ERR_EXISTS; ERR_NOT_FOUND: no finished backup;
 * ERR_CORRUPT: it has no readable SUPER. ERR_DENIED: encrypted, and the key is missing or wrong.
 * ERR_RANGE: the backup's history does not reach back so far, has a gap there, or begins later.
 * With dir NULL it only finds out whether it could. */
MUST_CHECK Status backup_restore(const char *target, const char *dir, const RestorePoint *point,
                                 RestoreReport *out_report);
