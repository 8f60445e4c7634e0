/* ReplicaTail: the Raft log of one replica, as an index into the shared log: the terms and
 * positions of its entries, from the first that a start would read to the last that was written. It
 * answers the engine (ConsensusOps), and says what a late follower can still be sent.
 *
 * The shared log is never truncated, so the same index may lie there several times. Recovery feeds
 * all entries and notes of the group in the order of the log, and the tail decides what counts:
 * - it adds the next index;
 * - a known index changes nothing: the tail was re-appended (replica_tail_reappended);
 * - it sets a later index aside: those between may be re-appended behind it;
 * - a note "void from i" drops all entries from i on, those set aside too.
 * An entry that is still aside in the end proves that another one is lost.
 *
 * A span stands for entries of one term that lie near each other, with other groups' records
 * between them: 24 bytes for each batch in which the group had some. */
#pragma once

#include <stdint.h>

#include "base/vec.h"
#include "journal/raft/consensus.h"
#include "store/format/record.h"

typedef struct TailSpan {
    uint64_t first;
    uint32_t count, term;
    LogPosition place; /* none of its entries lies before it; 0: they are not durable yet */
} TailSpan;

typedef VEC(TailSpan) TailSpans;

typedef struct ReplicaTail {
    uint64_t before;       /* index of the entry before the first one */
    uint32_t before_term;  /* its term */
    uint64_t contradicted; /* a start: the lowest index with an entry that cannot follow or replace
                              the others, unless a note on the way was lost; 0: none */
    uint64_t aside;        /* a start: up to this one entries were there; 0: up to the last */
    TailSpans spans;       /* by index, without gaps */
    VEC(ConsensusChange) changes; /* of members, among them */
    TailSpans reappended;         /* where the newest entries lie a second time */
    uint64_t notes;               /* that made entries void, and are not durable */
    LogPosition notes_cut;        /* the lowest place of those entries */
} ReplicaTail;

/* Empty, after the entry (index, term), which is applied. Of a zeroed one; at a start also when a
 * state is read that replaces what was before. */
void replica_tail_begin(ReplicaTail *tail, uint64_t index, uint64_t term);
void replica_tail_done(ReplicaTail *tail);

static inline uint64_t replica_tail_first(const ReplicaTail *tail) {
    return tail->before + 1;
}
uint64_t replica_tail_last(const ReplicaTail *tail);
/* From the one before the first to the last. O(log spans). */
uint64_t replica_tail_term(const ReplicaTail *tail, uint64_t index);

/* ---- at a start ---- */

/* Adds an entry that recovery has read. Skips those that the state of replica_tail_begin has or has
 * replaced. */
void replica_tail_read(ReplicaTail *tail, uint64_t index, const ConsensusEntry *entry,
                       LogPosition place);
/* A note: all from index on is void. */
void replica_tail_cut(ReplicaTail *tail, uint64_t index);
/* After the last record. False: entries or notes of the group are lost. commit: of its last
 * note. */
bool replica_tail_is_whole(const ReplicaTail *tail, uint64_t commit);

/* ---- later ---- */

/* The next entry was written, and is not durable yet. */
void replica_tail_append(ReplicaTail *tail, const ConsensusEntry *entry);
/* The replica has written a note: that all entries from index on are void, or that a snapshot as of
 * (index, term) replaces them all. Until the note is durable (replica_tail_noted) a start may find
 * neither it nor what follows it, so the floor stays below the truncated entries. */
void replica_tail_overwrite(ReplicaTail *tail, uint64_t index);
void replica_tail_replace(ReplicaTail *tail, uint64_t index, uint64_t term);
/* The oldest such note is durable. */
void replica_tail_noted(ReplicaTail *tail);
/* Entries first and on, of that term, are durable; they lie from `place` on. Those that were cut
 * meanwhile are passed over. */
void replica_tail_place(ReplicaTail *tail, uint64_t first, uint64_t count, uint64_t term,
                        LogPosition place);

/* The position from which to search the log for index. Records of other groups, and older or
 * truncated ones of this group, may come first; index and term identify it. 0: it is not
 * durable. */
LogPosition replica_tail_find(const ReplicaTail *tail, uint64_t index);
/* A state as of index needs the log from here on: the lowest place of an entry above it. 0: there
 * is none that is durable, and the log's head at that moment will do. */
LogPosition replica_tail_floor(const ReplicaTail *tail, uint64_t index);
/* The log begins at floor now: entries before it are forgotten, those above `applied` never. */
void replica_tail_forget(ReplicaTail *tail, LogPosition floor, uint64_t applied);

/* The replica re-appends its tail, from some index to the last, in order and a part at a time, so
 * that the log's floor can rise. It calls this for each entry that is durable. True: that was the
 * last one, and all new positions count from now on. After an append or a truncation meanwhile the
 * replica must begin again. */
bool replica_tail_reappended(ReplicaTail *tail, uint64_t index, uint64_t term, LogPosition place);
