/* SubjectTree: finds the patterns of a list that cover or overlap another pattern, without
 * comparing each. It is a trie of tokens that only grows. It lies in three arrays, so it is quick
 * to build and is freed at once. */
#pragma once

#include <stdint.h>

#include "base/slice.h"
#include "base/vec.h"

/* Zero-initialised is empty. */
typedef struct SubjectTree {
    VEC(struct SubjectTreeEntry) entries;
    VEC(struct SubjectTreeNode) nodes;
    struct SubjectTreeEdge *edges; /* open addressing */
    size_t edge_cap;               /* a power of two, or 0 */
} SubjectTree;

typedef VEC(size_t) Positions;

void subject_tree_done(SubjectTree *tree);

/* Makes room for so many more patterns, which spares the growing. */
void subject_tree_reserve(SubjectTree *tree, size_t count);
/* Borrows the text of pattern, which need not be valid. position: its place in the caller's list.
 */
void subject_tree_add(SubjectTree *tree, Slice pattern, size_t position);

/* The positions of the patterns for which subject_is_subset(inner, pattern) holds, in ascending
 * order. The caller frees them with vec_done. */
Positions subject_tree_covering(const SubjectTree *tree, Slice inner);
/* This works like subject_tree_covering for subject_overlaps. A "*" of other visits every token
 * that the tree has there. */
Positions subject_tree_overlapping(const SubjectTree *tree, Slice other);

/* Whether subject_tree_overlapping would find any. */
bool subject_tree_overlaps(const SubjectTree *tree, Slice other);
/* Whether subject_matches(pattern, subject) holds for a pattern whose position is less than end. */
bool subject_tree_matches(const SubjectTree *tree, size_t end, Slice subject);
