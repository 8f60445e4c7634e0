/* SubjectBase: the part of a SubjectIndex that lies in index files
 * (store/index_file/index_stack.h), and which of its subjects were taken over to the heap. Only
 * index/ and StreamBuild use it. */
#pragma once

#include "base/map.h"
#include "store/index_file/index_stack.h"
#include "stream/index/subject_index.h"

#define SUBJECT_OF_BASE (1u << 31)

enum {
    SUBJECT_BASE_COPIES = 256,
    SUBJECT_BASE_KEPT = 96,   /* more may be asked for while one is in use */
    SUBJECT_BASE_FOUND = 256, /* slots to remember where the copy of one that was found is */
};

typedef struct SubjectFound {
    uint32_t ordinal;
    uint64_t copy_at;
} SubjectFound;

struct SubjectBase {
    const IndexStack *stack;
    uint64_t *changed; /* by ordinal: the entry is stale, or was taken over */
    Map64 taken;       /* ordinal -> id, for those that are on the heap */
    /* For purges, by ordinal, stale ones too: an id of that subject on the heap, while it has
     * messages in that file; 0 = not known. NULL until they have looked up many. */
    SubjectId *purged_ids;
    uint64_t purge_lookups;
    SubjectEntry *copies[SUBJECT_BASE_COPIES];
    size_t copy_caps[SUBJECT_BASE_COPIES];
    uint64_t copy_at;                       /* how many were made */
    SubjectFound found[SUBJECT_BASE_FOUND]; /* copied before they are asked for */
    Buf text;
    /* The last result of subject_base_find. */
    Buf sought;
    uint64_t sought_hash;
    uint32_t sought_ordinal;
    Buf common; /* what all begin with */
    /* Each file has an order, which is owned here. It is NULL until a SubjectOrder needs it. */
    struct BaseOrder *orders[INDEX_FILES_MAX];
};

SubjectBase *subject_base_new(const IndexStack *stack);
/* NULL-safe. */
void subject_base_free(SubjectBase *base);
void subject_base_drop_orders(SubjectBase *base);

static inline bool subject_base_is_changed(const SubjectBase *base, uint32_t ordinal) {
    return base->changed[ordinal / 64] >> (ordinal % 64) & 1;
}
/* id 0: the subject has no message any more. */
void subject_base_take(SubjectBase *base, uint32_t ordinal, SubjectId id);
/* The subject must have been taken over. */
SubjectId subject_base_taken(const SubjectBase *base, uint32_t ordinal);
/* 0: the files lack the subject, or it has changed. hash: hash_slice of it. Asking for the same one
 * again is cheap. */
SubjectId subject_base_find(SubjectBase *base, Slice subject, uint64_t hash);
/* The subject must be unchanged. */
SubjectEntry *subject_base_copy(SubjectBase *base, uint32_t ordinal);
/* This works like subject_base_copy for a caller that knows the subject's text. */
SubjectEntry *subject_base_copy_as(SubjectBase *base, uint32_t ordinal, Slice text);
/* Only the text; good until the next call on base. */
Slice subject_base_text(SubjectBase *base, uint32_t ordinal);

/* A subject that is only in the base has lost all its messages. Unlike subject_index_own and
 * subject_index_emptied, this takes no memory. */
void subject_index_drop_of_base(SubjectIndex *index, SubjectId id);
