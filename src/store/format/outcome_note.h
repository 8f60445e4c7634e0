/* The note that ends a write batch with entries of streams that have no other replica. It says
 * which sequences entries took, so that a replay finds them again after a hole in the log.
 *
 * Its payload is a list of OutcomeRun. Each is five numbers of 7 bits a byte:
 *   group | index | entries | base | sequences << 4 | verdict << 2 | kind */
#pragma once

#include "store/format/record.h"

/* No stream has this group, so releases without such notes skip them. */
enum { OUTCOME_GROUP = INT32_MAX - 1, OUTCOME_RUN_BYTES_MAX = 40 };

typedef enum OutcomeKind {
    OUTCOME_APPLIED,     /* what happened, noted with a later batch */
    OUTCOME_NEXT,        /* what will happen to an entry of this batch that waits for no other */
    OUTCOME_QUEUED,      /* what would happen to one if those in flight before it changed nothing */
    OUTCOME_TRANSACTION, /* the stream's part of a RECORD_TRANSACTION; the index is the catalog's */
} OutcomeKind;

typedef enum EntryVerdict { VERDICT_UNKNOWN, VERDICT_ACCEPTED, VERDICT_REFUSED } EntryVerdict;

typedef struct EntryOutcome {
    uint64_t index;
    /* The stream's last sequence before the entry. OUTCOME_QUEUED: its last applied index. */
    uint64_t base;
    uint64_t sequences; /* that the entry takes; 0 with VERDICT_UNKNOWN */
    uint32_t group;
    uint8_t kind, verdict;
} EntryOutcome;

/* Consecutive entries of a stream with the same outcome. */
typedef struct OutcomeRun {
    EntryOutcome first;
    uint64_t entries;
} OutcomeRun;

/* The entries of the run are counted from 0. */
static inline EntryOutcome outcome_run_at(const OutcomeRun *run, uint64_t n) {
    EntryOutcome outcome = run->first;
    outcome.index += n;
    outcome.base += outcome.kind == OUTCOME_QUEUED ? 0 : n * outcome.sequences;
    return outcome;
}

void outcome_run_write(const OutcomeRun *run, Buf *out);
/* Moves *from on. False at the end, and where the bytes make no sense. */
bool outcome_run_read(Slice *from, OutcomeRun *out_run);
