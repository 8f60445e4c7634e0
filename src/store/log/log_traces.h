/* Traces: which segments hold bytes that an erasure must remove (docs/internals/space.md).
 *
 * A message lies in one segment, and cleaning may have left dead copies of it in others. For each
 * segment the log keeps the range of the times of such copies, and that of the messages that were
 * erased there. A segment is due when a message was erased in it, or when its copies overlap the
 * erased messages of any segment. Once a pass has picked it, the log wipes its file before it
 * reuses or removes it (log_wipe.h).
 *
 * Any thread may call, from log_open_dir on. A lock is held for the call. */
#pragma once

#include "base/vec.h"
#include "store/log/log.h"

/* Some records: messages with times from first_ns to last_ns, and blobs. */
typedef struct LogTrace {
    int64_t first_ns, last_ns;
    bool has_messages, has_blobs;
} LogTrace;

#define LOG_TRACE_BLOB ((LogTrace){.has_blobs = true})
#define LOG_TRACE_ANY  ((LogTrace){INT64_MIN, INT64_MAX, .has_messages = true, .has_blobs = true})
static inline LogTrace log_trace_of(int64_t time_ns) {
    return (LogTrace){time_ns, time_ns, .has_messages = true};
}

/* What lies at place is dead, and lives on elsewhere. */
void log_note_copy(Log *log, LogPosition place, LogTrace what);
/* A record was copied while its message was removed. If that was an erasure, it covers the copy. */
void log_note_late_copy(Log *log, LogPosition from, LogPosition to);
/* The last segment that has such a copy of an erased message; 0: none in this run. */
uint64_t log_last_late_copy(const Log *log);
/* Asks for the erasure of what lies at place, and of its copies. */
void log_erase(Log *log, LogPosition place, LogTrace what);

/* A replicated group has erased at that position of its data (journal/raft/snapshot.h). */
void log_note_eraser(Log *log, uint32_t group, uint64_t position);
void log_forget_eraser(Log *log, uint32_t group);
/* A follower at that position may have missed an erasure. */
bool log_has_erased_since(Log *log, uint32_t group, uint64_t position);

/* Erasures are numbered from 1 in each run. Those that a checkpoint has as pending are number 1. */
uint64_t log_erasures_asked(const Log *log);
bool log_has_pending_erasures(const Log *log);

typedef VEC(uint64_t) SegmentNumbers;
/* Fills out_due with the due segments, ascending. Returns the last erasure that they cover. */
uint64_t log_begin_erasing(Log *log, SegmentNumbers *out_due);
/* All up to that one are done. */
void log_end_erasing(Log *log, uint64_t erasure);

/* For a checkpoint, after all groups were saved. False: nothing needs to be kept, though what
 * it has appended can be loaded. */
bool log_traces_save(Log *log, Buf *out);
/* ERR_CORRUPT. */
MUST_CHECK Status log_traces_load(Log *log, Slice saved);

/* --- private to this folder --- */

typedef struct LogTraces LogTraces;
LogTraces *log_traces_new(void);
void log_traces_free(LogTraces *traces);

/* Anything may lie outside the segment's records: refused writes, or what the file held as an
 * earlier segment. The next pass takes it, and pending erasures wait for that pass. */
void log_traces_note_leftovers(Log *log, uint64_t segment);

typedef enum SegmentRemains { REMAINS_NONE, REMAINS_DIRTY, REMAINS_DUE } SegmentRemains;
/* The log gives the segment up. Returns what its file still holds. */
SegmentRemains log_traces_give_up(Log *log, uint64_t segment);
