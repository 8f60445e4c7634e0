/* DiskShare: divides a store's disk between small writes, which never wait here, and bulk work.
 * While there are small writes, all bulk work together keeps to one BulkRate. Any thread. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "io/atomic_count.h"
#include "io/bulk_rate.h"

typedef struct DiskShare DiskShare;

/* The disk counts as shared for so long after a small write. */
enum { DISK_SHARED_MS = 2000 };

DiskShare *disk_share_new(void);
DiskShare *disk_share_ref(DiskShare *share);
void disk_share_unref(DiskShare *share);
/* For simulations: each byte of work counts as so many. */
void disk_share_set_scale(DiskShare *share, uint64_t scale);

/* A write of that size is bulk work. */
bool disk_share_is_large(const DiskShare *share, uint64_t bytes);
void disk_share_note_small(DiskShare *share, uint64_t now_ns);
/* While space is short nothing waits: the work that frees it is bulk work. */
void disk_share_suspend(DiskShare *share, bool is_suspended);
bool disk_share_is_shared(const DiskShare *share, uint64_t now_ns);

/* As their namesakes in bulk_rate.h. */
void disk_share_observe(DiskShare *share, uint64_t now_ns, uint64_t bytes, uint64_t took_ns);
uint64_t disk_share_charge(DiskShare *share, uint64_t now_ns, uint64_t bytes);
/* After each commit, always on the same thread: measures how long that waits for a CPU. */
void disk_share_watch_cpu(DiskShare *share, uint64_t now_ns);
/* How much bulk work may be in the log's queue, ahead of the next small write. */
uint64_t disk_share_queue_bytes(const DiskShare *share, uint64_t now_ns);

typedef struct DiskShareStats {
    uint64_t bytes_per_s; /* 0: the disk is not shared now */
    uint64_t paced_bytes; /* of bulk work while it was */
} DiskShareStats;

DiskShareStats disk_share_stats(DiskShare *share);

/* ---- bulk work on a thread that may block ---- */

typedef enum BulkKind { BULK_READS, BULK_WRITES } BulkKind;

typedef struct BulkJob {
    DiskShare *share; /* NULL: nothing is paced */
    BulkKind kind;
    const AtomicCount *is_hurried; /* while that is set, the job does not wait */
} BulkJob;

/* Between the two, this thread's disk_read or disk_write goes in pieces and sleeps between them.
 * The thread must hold no lock in those calls. */
void bulk_job_begin(BulkJob job);
void bulk_job_end(void);

/* For the implementation of disk.h. */
enum { BULK_PIECE_BYTES = 256 * 1024 };
bool bulk_job_is_paced(BulkKind kind);
bool bulk_job_is_hurried(void);
/* After a piece of a paced job: sleeps until its next turn. */
void bulk_job_pay(size_t bytes, uint64_t began_ns);
