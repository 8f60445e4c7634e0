/* MsgBase: the part of a MsgIndex that lies in index files (store/index_file/index_stack.h):
 * messages up to some sequence, as they were when the newest file was written. On the heap are only
 * a bit for each that is still there, and copies of the few that changed. Only index/ and the code
 * that builds, saves and moves an index use it. */
#pragma once

#include <stdint.h>

#include "base/arena.h"
#include "base/map.h"
#include "store/index_file/index_stack.h"
#include "stream/index/msg_bits.h"
#include "stream/index/subject_index.h"

enum { MSG_BASE_COPIES = 32 };

typedef struct MsgBasePage {
    uint64_t number;
    uint64_t live[MSG_PAGE_WORDS];
    uint32_t count;
    bool has_removals, has_edits, has_moves;
} MsgBasePage;

struct MsgBase {
    IndexStack *stack; /* owned */
    IndexLookup lookup;
    const SubjectIndex *subjects;
    MsgBasePage *pages; /* [head, len), ascending; empty ones stay, but not at the head */
    size_t head, len;
    uint64_t removed;
    VEC(size_t) thinned; /* the pages with has_removals */
    Map64 edits;         /* seq -> MsgSlot, which counts instead of what the index file says */
    /* Has those slots; NULL until the first. If millions were freed one by one, on whichever
     * thread, malloc would merge them all in one call, and stall the worker for up to a second. */
    Arena *edit_arena;
    MsgSlot
        *spare_edit; /* NULL, or of a removed message: an overwrite edits one, then removes it */
    /* seq -> place that counts instead of what the index file says; of live ones, and in frozen of
     * others too. What is in frozen does not change while a new index file is made of it. */
    Map64 moved, frozen;
    IndexFileSegment *segments; /* bytes of live records */
    size_t segment_count;
    MsgSlot copies[MSG_BASE_COPIES]; /* slots that were asked for last */
    unsigned copy_at;
};

/* Takes stack. Subjects are those of an index over the same stack (subject_index_set_base);
 * NULL: they are set later, before any slot is asked for. */
MsgBase *msg_base_new(IndexStack *stack, const SubjectIndex *subjects);
/* NULL-safe. Messages in heap are not its own. */
void msg_base_free(MsgBase *base);

/* Position of the first page whose number is >= number. */
size_t msg_base_lower(const MsgBase *base, uint64_t number);
/* The slot of seq will be asked for: brings near what leads to it (step 0), or, some time later,
 * the slot (step 1). */
void msg_base_soon(const MsgBase *base, uint64_t seq, unsigned step);
/* The i-th of the page is live. A copy, good until MSG_BASE_COPIES more were asked for; or the
 * changed one. */
MsgSlot *msg_base_slot(MsgBase *base, size_t page, unsigned i);
/* The caller may change this slot. */
MsgSlot *msg_base_edit(MsgBase *base, size_t page, unsigned i);
/* For msg_index_get_as_stored. */
MsgSlot *msg_base_slot_as_stored(MsgBase *base, size_t page, unsigned i);
/* For msg_index_get_many. */
void msg_base_get_many(MsgBase *base, size_t page, const MsgBits *bits, MsgSlot *out_slots);
/* Removes live messages of one word of the page. */
void msg_base_remove(MsgBase *base, size_t page, unsigned word, uint64_t bits);
/* Adds the pages that have lost messages to patch, in any order. */
void msg_base_list_removals(const MsgBase *base, IndexPatch *patch);

/* Changed ones get the ids by which their subjects are known now. */
void msg_base_settle(MsgBase *base);

/* Its record lies elsewhere from now on; with msg_base_move_bytes. */
void msg_base_move(MsgBase *base, size_t page, unsigned i, uint64_t place);
void msg_base_move_bytes(MsgBase *base, uint64_t from, uint64_t to, uint64_t bytes_from,
                         uint64_t bytes_to);
/* What was moved up to now is in frozen. No index file is being made. */
void msg_base_freeze_moved(MsgBase *base);
/* The i-th of the page is live: where it was moved; 0 = it was not. */
uint64_t msg_base_moved(const MsgBase *base, size_t page, unsigned i);

/* Bytes of a record of the index file that is live no longer. */
void msg_base_drop_bytes(MsgBase *base, uint64_t place, uint64_t bytes);
