/* The markers of expired messages are in no record. While they are few, the heap and each
 * checkpoint hold their bytes. Further ones are derived: only the index has them, as a slot whose
 * place is MSG_IN_HEAP without an address, and a reader makes their headers anew.
 *
 * A MarkerRun holds what the slots lack. The queue of TTLs has one entry for a whole run, which
 * moves on to the next marker when it is due. So derived markers take no memory once an index file
 * has them. */
#pragma once

#include "stream/message/messages.h"

/* Consecutive sequences, some of which may have been removed. */
typedef struct MarkerRun {
    uint64_t first, end;
    int64_t due_ns;
    int64_t ttl_ns; /* as in their headers */
} MarkerRun;

static inline bool slot_is_derived(const MsgSlot *slot) {
    return slot->place == MSG_IN_HEAP;
}
/* The slot has a reference to a Shared with its message. */
static inline bool slot_has_heap(const MsgSlot *slot) {
    return slot->place & MSG_IN_HEAP && !slot_is_derived(slot);
}

/* The headers of any marker of an expired message. */
void marker_write_headers(const Stream *stream, int64_t ttl_ns, Buf *out);
/* The derived marker seq, as heap_msg_new makes it. NULL: no run has it. */
Shared *marker_derive(const Stream *stream, uint64_t seq, Slice subject);

uint64_t marker_runs_count(const Stream *stream);
/* The sequence behind all runs; 0: there is none. */
uint64_t marker_runs_end(const Stream *stream);
/* seq is not below marker_runs_end. True: it begins a new run. */
bool marker_runs_add(Stream *stream, uint64_t seq, int64_t due_ns, int64_t ttl_ns);
/* NULL: no run has seq. The result is good until the runs change. O(log n). */
const MarkerRun *marker_run_of(const Stream *stream, uint64_t seq);
/* The first run that begins behind seq, or NULL. */
const MarkerRun *marker_run_after(const Stream *stream, uint64_t seq);
/* The next marker that is still stored in the run of seq. 0: there is none, or no such run. */
uint64_t marker_run_next(const Stream *stream, uint64_t seq);
/* Forgets the run of seq, if there is one. Its markers are gone. */
void marker_run_remove(Stream *stream, uint64_t seq);
/* Forgets the sequences from seq on, which hold no markers any more. */
void marker_runs_cut(Stream *stream, uint64_t seq);

/* For a checkpoint, all packed: count, and for each run its distance to the end of the previous
 * one, its length, the distance of its due time to the previous one (signed), and its TTL. */
void marker_runs_save(const Stream *stream, Buf *out);
MUST_CHECK bool marker_runs_load(Stream *stream, Slice from);
