/* LogScan: a segment as it stands on disk, and the blocks that can be made out in it. For recovery,
 * which goes through one segment while the next one is read and summed up on a thread of its own.
 * Private to log_recovery.c and log_lookup.c. */
#pragma once

#include <stdint.h>

#include "base/buf.h"
#include "base/vec.h"
#include "store/log/log_private.h"

typedef struct FoundBlock {
    BlockHead head;
    bool is_body_good, are_heads_good;
} FoundBlock;

typedef struct LogScan {
    Log *log;
    size_t index; /* of the segment in log->segments; SIZE_MAX = of none */
    char *bytes;  /* of the segment */
    uint64_t len; /* of them count: what lies behind a seal does not */
    VEC(FoundBlock) found;
    Buf text; /* what is to be reported */
    Status status;
    Thread *thread; /* that reads; NULL = none */
} LogScan;

/* Room for the largest segment. ERR_MEMORY; ERR_VERSION: there is one that no place can name. */
MUST_CHECK Status log_scan_init(LogScan *scan, Log *log);
/* Waits for what was begun. Zero-initialised is done. */
void log_scan_done(LogScan *scan);

/* Reads segment index and finds its blocks. Sets log->super.store_id, and seals, when SUPER is
 * lost. */
MUST_CHECK Status log_scan_read(LogScan *scan, size_t index);
/* This reads on a thread of its own, until log_scan_wait, or at once when there is none to be had.
 * It first waits for what was begun before. It must not be used when SUPER is lost. */
void log_scan_begin(LogScan *scan, size_t index);
MUST_CHECK Status log_scan_wait(LogScan *scan);

/* A block of a later version of this program is among it. */
bool log_scan_holds_newer(const LogScan *scan);

/* log_recovery.c: log_scan_read before log_recover, which corrects flipped bits on disk. The caller
 * frees *out_stream, which decrypts the segment or is NULL, also after a failure. */
MUST_CHECK Status log_scan_and_repair(LogScan *scan, size_t index, CipherStream **out_stream);
