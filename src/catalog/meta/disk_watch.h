/* DiskWatch: decides whether this server's disk is so much slower than those of the others that it
 * should lead nothing. It compares the times of writes to the logs, which the servers report to
 * each other. These include no network, and no wait for a busy worker. Pure. */
#pragma once

#include <stddef.h>
#include <stdint.h>

enum {
    DISK_SLOW_MS = 150,      /* shorter writes are never slow */
    DISK_SLOW_FACTOR = 4,    /* nor are those that take less than so many times another server's */
    DISK_PATIENCE_MS = 4000, /* the log has to wait so long for slow writes, with no fast between */
    DISK_HANGING_MS = 3000,
    DISK_RECOVERY_TICKS = 10, /* with fast writes, and no slow one between */
};

/* What the log has done since the last tick. */
typedef struct DiskSample {
    uint64_t writes, writes_ms; /* that have ended, and their times together */
    uint64_t pending_ms;        /* the age of the write under way; 0: none is */
} DiskSample;

typedef enum DiskState { DISK_GOOD, DISK_SUSPECT, DISK_SLOW } DiskState;

/* All zero at first. */
typedef struct DiskWatch {
    DiskState state;
    uint64_t write_ms;   /* what a write takes, as last seen */
    uint64_t pending_ms; /* of the last sample */
    uint64_t waited_ms;  /* DISK_SUSPECT: for slow writes */
    unsigned fast_ticks; /* DISK_SLOW */
} DiskWatch;

/* Each second. peers_ms: DiskWatch.write_ms of the other servers that are online. */
DiskWatch disk_watch_tick(DiskWatch watch, DiskSample sample, const uint64_t *peers_ms,
                          size_t peer_count);

/* A server whose writes take so long would be a much better leader. */
static inline bool disk_is_outrun_by(const DiskWatch *watch, uint64_t peer_ms) {
    return watch->write_ms >= DISK_SLOW_MS && watch->write_ms / DISK_SLOW_FACTOR >= peer_ms;
}

/* Whatever the other disks do. */
static inline bool disk_is_hanging(const DiskWatch *watch) {
    return watch->pending_ms >= DISK_HANGING_MS;
}
