/* FilterIndex: which consumers of a stream want a subject, or which streams of an account have it:
 * owners of filters. Owners with the same filter share one node; literal filters lie in a hash,
 * wildcards in a trie of tokens, those without a filter in one node. Finding visits only what
 * matches. A very long list of one owner has a single node, and is asked through its FilterLookup:
 * so it comes and goes at once.
 *
 * SubjectTree (proto/subject_tree.h) is a trie of filters too, but serves lists that never shrink.
 * It borrows their texts and cannot remove one; this index copies them, and owners leave at any
 * time. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/map.h"
#include "base/slice.h"
#include "base/vec.h"
#include "stream/index/filter_lookup.h"

typedef struct FilterNode FilterNode;
typedef struct FilterLevel FilterLevel;

/* Where an owner stands in a node. Belongs to the owner. */
typedef struct FilterLink {
    FilterNode *node; /* NULL = in none */
    uint32_t at;
} FilterLink;

/* A list of filters has one link for each. */
typedef struct FilterLinks {
    size_t count;
    FilterLink at[];
} FilterLinks;

typedef struct FilterSlot {
    void *owner; /* NULL: left during a visit */
    FilterLink *link;
    uint64_t mark; /* the callers'; 0 at first */
} FilterSlot;

struct FilterNode {
    VEC(FilterSlot) slots;
    FilterLevel *level; /* that holds it; NULL outside the trie */
    bool is_rest;       /* ends with ">" */
    bool is_list;       /* stands for a long list, and has no text */
    bool is_dirty;
    uint32_t text_len;
    uint32_t last_at; /* the callers': where a search through slots ended */
    uint64_t mark;    /* likewise; 0 after a slot came or went */
    char text[];      /* the filter */
};

typedef struct FilterIndex {
    Map literals;           /* filter -> FilterNode */
    FilterLevel *wildcards; /* NULL when there are none */
    FilterNode *everything; /* NULL when nobody is without a filter */
    VEC(struct FilterList) lists;
    size_t links;
    unsigned visits;         /* under way: nodes and slots stay where they are */
    VEC(FilterNode *) dirty; /* nodes with slots that were emptied meanwhile */
} FilterIndex;

/* Zero-initialised is empty. Links still in it are forgotten. */
void filter_index_done(FilterIndex *index);

/* filter is valid; empty and ">" mean everything. */
void filter_index_add(FilterIndex *index, Slice filter, void *owner, FilterLink *link);
/* Harmless for a link in no node. */
void filter_index_remove(FilterIndex *index, FilterLink *link);

/* Adds each of the filters. lookup may be NULL; otherwise it is
 * that of filters, and the index may borrow both. The caller owns the links: it frees them with
 * filter_index_remove_list, or after filter_index_done with mem_free. */
FilterLinks *filter_index_add_list(FilterIndex *index, const Slice *filters, size_t count,
                                   FilterLookup *lookup, void *owner);
/* NULL-safe. */
void filter_index_remove_list(FilterIndex *index, FilterLinks *links);

typedef bool FilterVisit(void *cookie, FilterNode *node);
/* Calls visit for each node that covers subject until it returns true; then returns true. Owners
 * may come and go meanwhile: new slots may be seen or not, node->slots.at may move. */
bool filter_index_visit(FilterIndex *index, Slice subject, FilterVisit *visit, void *cookie);
/* This visits each node whose filter has a subject in common with filter. It costs O(literal
 * filters) when filter has wildcards and there are any. */
bool filter_index_visit_overlaps(FilterIndex *index, Slice filter, FilterVisit *visit,
                                 void *cookie);
/* Whether one of several filters overlaps a node for which counts returns true. It looks at the
 * literal ones a few times at most. counts must not change the index. */
bool filter_index_overlaps(const FilterIndex *index, const Slice *filters, size_t count,
                           FilterVisit *counts, void *cookie);

typedef VEC(Slice) FilterTexts;
/* Appends the filters of the nodes for which counts returns true; ">" stands for everything. counts
 * must not change the index. */
void filter_index_gather(const FilterIndex *index, FilterVisit *counts, void *cookie,
                         FilterTexts *out);
