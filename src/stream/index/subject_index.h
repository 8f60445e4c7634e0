/* SubjectIndex: the subjects of a stream's live messages: subject -> {count, first, last}.
 *
 * Look-up is a hash table of ids in buckets of a cache line, with one byte of hash each (6 to 11
 * bytes a subject; it grows step by step, never all at once). An id is the index of the entry in a
 * slab of 8-byte units, so there is no table of pointers. Beside it stands a trie of the subjects'
 * tokens whose nodes hold only tokens that have something below them: a node lists the ids of the
 * subjects one token longer. So a scan of "a.b.>" touches what is below "a.b" and nothing else, and
 * a stream of ten million subjects below one prefix pays 4 to 5 bytes each for it (an ordered tree
 * over whole texts would cost 10 to 20 and be slower to look up).
 *
 * Below it there may be a base: the subjects of index files (store/index_file/index_stack.h).
 * Their ids have the highest bit set, their entries are given as copies; a subject that is to
 * change is taken over to the heap first (subject_index_own), where its entry counts from then on.
 *
 * What is on the heap can be set aside, to be written to a new index file by another thread while
 * the index goes on: its ids stay good, but like a subject of the index file one that is to change
 * is taken over first. In the end the new index file takes the place of both.
 *
 * An entry whose count fell to 0 stays for a moment (a ring of few), as a subject that is emptied
 * is often filled again. Pointers to entries are good until the next subject_index_add. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"
#include "base/vec.h"

typedef uint32_t SubjectId; /* 0 = none */

typedef struct SubjectEntry {
    uint64_t first, last; /* live sequences; kept by the caller, meaningless when count is 0 */
    uint32_t count;       /* kept by the caller: tell subject_index_emptied when it falls to 0 */
    uint32_t parent;      /* private: node, and whether it waits in the ring */
    uint32_t at;          /* private: index in the node's list */
    uint16_t len;
    char text[];
} SubjectEntry;

typedef struct IdTable { /* private */
    void *memory;
    struct IdBucket *buckets;
    size_t count; /* a power of two, or 0 */
} IdTable;

typedef struct IdHash { /* private */
    IdTable table, old; /* old is being moved over */
    size_t moved, len;  /* buckets of old; ids in both */
} IdHash;

typedef struct SubjectBase SubjectBase;
struct IndexStack;

enum { SUBJECT_FREE_LISTS = 64 + 9, SUBJECT_RING = 16 };

typedef VEC(SubjectId) SubjectIdList;

/* Zero-initialised is empty. */
typedef struct SubjectIndex {
    IdHash subjects, nodes;
    char **pages;
    size_t page_count, page_cap;
    uint32_t page_at;               /* the one that is filled */
    uint32_t units_used, units_cap; /* of it */
    uint32_t free_lists[SUBJECT_FREE_LISTS];
    uint32_t root;
    uint32_t made, made_prefix; /* the newest entry, 0 = none, and what its text has before its last
                                   token: the next one is often its neighbour */
    SubjectId found;            /* by the last subject_index_find, if on the heap; else 0 */
    uint32_t ring[SUBJECT_RING];
    unsigned ring_at;
    uint64_t entry_count;       /* with those in the ring */
    uint64_t changes;           /* entries that were made or removed */
    struct SubjectOrder *order; /* subject_order.h; NULL = nobody asked for it */
    SubjectBase *base;          /* owned; NULL = none */
    struct SubjectIndex *below; /* NULL, or what was set aside (subject_index_set_aside) */
    bool owns_below;
    SubjectIdList taken; /* what was in base or below and changed since: ids it had there */
} SubjectIndex;

void subject_index_done(SubjectIndex *index);

/* 0 when there is none (an emptied one may still be found, with count 0). */
SubjectId subject_index_find(SubjectIndex *index, Slice subject);
/* The hash is hash_slice(subject). */
SubjectId subject_index_find_hashed(const SubjectIndex *index, Slice subject, uint64_t hash);

/* That will be asked for: begin to bring the way to it into the processor's caches; first one, some
 * time later the other. */
void subject_index_prefetch(const SubjectIndex *index, Slice subject, uint64_t hash);
void subject_index_prefetch_entry(const SubjectIndex *index, Slice subject, uint64_t hash);

/* subject will be looked for soon: brings its buckets near (step 0), or, some time later, what they
 * lead to (step 1). Changes nothing. */
void subject_index_soon(const SubjectIndex *index, Slice subject, unsigned step);

/* Finds or makes it, with count 0: the caller adds to it at once. subject is at most 65535 bytes.
 */
SubjectId subject_index_add(SubjectIndex *index, Slice subject);

/* Its count fell to 0. */
void subject_index_emptied(SubjectIndex *index, SubjectId id);

/* For a subject that is only in the base, the entry is a copy, which is good until 96 more were
 * asked for. */
SubjectEntry *subject_index_entry(const SubjectIndex *index, SubjectId id);
/* This finds the entry by the subject's text. It returns NULL when the subject has no message. */
static inline const SubjectEntry *subject_index_live(SubjectIndex *index, Slice subject) {
    SubjectId id = subject_index_find(index, subject);
    const SubjectEntry *entry = id ? subject_index_entry(index, id) : NULL;
    return entry && entry->count ? entry : NULL;
}
/* Also of an id of the base that a later file has replaced. Good until the next call on index. */
Slice subject_index_text(const SubjectIndex *index, SubjectId id);

/* An empty index over the subjects of stack, which outlives it. */
void subject_index_set_base(SubjectIndex *index, const struct IndexStack *stack);
/* All subjects of the heap are set aside; there is nothing else that was. The result is the
 * caller's: it lasts until subject_index_rebase or subject_index_let_go, or the index is done; then
 * it is freed by subject_index_free. Meanwhile another thread may read its texts, and use the
 * numbers beside them. */
SubjectIndex *subject_index_set_aside(SubjectIndex *index);
/* What was set aside, and the base, go; next takes their place and is the index's. Every subject
 * that was taken over stands in next as taken. Returns the old base, NULL if there was none. */
SubjectBase *subject_index_rebase(SubjectIndex *index, SubjectBase *next);
/* Takes over some of what was set aside, from *at on. True when that is all: then ids that slots
 * have are to be settled, and subject_index_let_go makes the index forget it. */
bool subject_index_take_some_back(SubjectIndex *index, size_t *at, size_t max);
void subject_index_let_go(SubjectIndex *index);
/* NULL-safe. Of what was set aside; any thread. */
void subject_index_free(SubjectIndex *aside);
/* A number that belongs to the caller who set the subjects aside. */
static inline uint32_t *subject_entry_number(SubjectEntry *entry) {
    return &entry->parent;
}

/* The id under which the subject can be changed. id as given by find or a slot. */
SubjectId subject_index_own(SubjectIndex *index, SubjectId id);
/* What an id that was given earlier is now: a subject may have been taken over since. */
SubjectId subject_index_settle(const SubjectIndex *index, SubjectId id);
/* It is known from the index file alone: asking for its text costs more than for others. */
bool subject_is_of_base(SubjectId id);
/* The n-th subject of the index file. */
SubjectId subject_id_of_base(const SubjectIndex *index, uint32_t ordinal);
static inline Slice subject_entry_text(const SubjectEntry *entry) {
    return (Slice){entry->text, entry->len};
}

/* Calls each for every subject with count > 0 that pattern covers, in no order, until it says
 * false; then false. Nothing may be added or emptied meanwhile. O(what is below the pattern's
 * leading literal tokens). */
typedef bool SubjectEach(void *cookie, SubjectId id, SubjectEntry *entry);
bool subject_index_scan(SubjectIndex *index, Slice pattern, SubjectEach *each, void *cookie);

/* Where a scan in steps stands. */
typedef struct SubjectCursor {
    uint32_t base_at; /* subjects of the index file before it are passed over */
    /* Private: */
    uint32_t node, item;
    unsigned part, depth;
    uint64_t changes;
    const void *below, *base;
} SubjectCursor;

/* base_at: 0, or, for a caller that has removed all that it found, where its last scan of the same
 * index file stopped. */
SubjectCursor subject_cursor_at(const SubjectIndex *index, uint32_t base_at);
/* Subjects came, went or moved since it was made: the scan must begin anew. */
bool subject_cursor_is_stale(const SubjectCursor *cursor, const SubjectIndex *index);

/* subject_index_scan in steps, for a pattern with a wildcard: pauses when it has looked at *looks
 * subjects and nodes, at least 2. *looks is what is left of them then. */
typedef enum ScanEnd { SCAN_WHOLE, SCAN_STOPPED /* by each */, SCAN_PAUSED } ScanEnd;
ScanEnd subject_index_scan_some(SubjectIndex *index, Slice pattern, SubjectCursor *cursor,
                                uint64_t *looks, SubjectEach *each, void *cookie);

/* True when every subject begins with prefix, which ends with a dot. False may be wrong. O(tokens).
 */
bool subject_index_is_all_below(const SubjectIndex *index, Slice prefix);

/* The ids of all subjects (count 0 too), list by list. O(nodes). */
void subject_index_each_list(const SubjectIndex *index,
                             void (*each)(void *cookie, const SubjectId *ids, size_t count),
                             void *cookie);

/* This leaves out the subjects that only the index file has. */
void subject_index_each_of_heap(const SubjectIndex *index,
                                void (*each)(void *cookie, const SubjectId *ids, size_t count),
                                void *cookie);

/* The index files of its base; NULL = none. */
const struct IndexStack *subject_index_stack(const SubjectIndex *index);
