/* ReplicaTail: which entries of a replicated group are in the log, with their terms and places:
 * from the first that a start would read to the last that was written. What a late replica can
 * still be sent, and what the engine asks of (ConsensusOps).
 *
 * Nothing is cut off the shared log, so the same index may lie there several times. A start gives
 * all entries and notes of the group in the order of the log, and the tail says what counts:
 * - the next index is added;
 * - one that is known changes nothing: the tail was appended again (replica_tail_reappended);
 * - one further on is left aside: those between may come again behind it;
 * - "void from i" drops what is there, and aside, from i on.
 * What is aside and was not reached in the end says that an entry is lost.
 *
 * A span stands for the entries of one term that lie near each other, with other groups' records
 * between them: 24 bytes for each batch in which the group had some. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/vec.h"
#include "journal/consensus.h"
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

/* An entry, as read. Those that replica_tail_begin's state has, or replaced, are passed over. */
void replica_tail_read(ReplicaTail *tail, uint64_t index, const ConsensusEntry *entry,
                       LogPosition place);
/* A note: all from index on is void. */
void replica_tail_cut(ReplicaTail *tail, uint64_t index);
/* All was read. False: entries of the group, or notes, are lost; commit: of its last note. */
bool replica_tail_is_whole(const ReplicaTail *tail, uint64_t commit);

/* ---- later ---- */

/* The next entry was written, and is not durable yet. */
void replica_tail_append(ReplicaTail *tail, const ConsensusEntry *entry);
/* A note was written that all from index on is void; or that there is a state as of (index, term)
 * instead of all entries. Until it is durable (replica_tail_noted) a start may find neither the
 * note nor what follows it, so the floor stays below what was cut. */
void replica_tail_overwrite(ReplicaTail *tail, uint64_t index);
void replica_tail_replace(ReplicaTail *tail, uint64_t index, uint64_t term);
/* The oldest such note is durable. */
void replica_tail_noted(ReplicaTail *tail);
/* Entries first and on, of that term, are durable; they lie from `place` on. Those that were cut
 * meanwhile are passed over. */
void replica_tail_place(ReplicaTail *tail, uint64_t first, uint64_t count, uint64_t term,
                        LogPosition place);

/* From where on to read for index: its record lies there or behind, among those of other groups,
 * and of this one that are older or were cut; index and term say which it is. 0: it is not durable.
 */
LogPosition replica_tail_find(const ReplicaTail *tail, uint64_t index);
/* A state as of index needs the log from here on: the lowest place of an entry above it. 0: there
 * is none that is durable, and the log's head at that moment will do. */
LogPosition replica_tail_floor(const ReplicaTail *tail, uint64_t index);
/* The log begins at floor now: entries before it are forgotten, those above `applied` never. */
void replica_tail_forget(ReplicaTail *tail, LogPosition floor, uint64_t applied);

/* The tail holds the floor back, and is appended again: its entries from some index to the last, in
 * order, a part at a time. Each that is durable is told. True: that was the last one, and the new
 * places count, all at once. What is appended or cut meanwhile makes the copies worthless: begin
 * again. */
bool replica_tail_reappended(ReplicaTail *tail, uint64_t index, uint64_t term, LogPosition place);
