/* SubjectTree: finds the patterns of a list that cover or overlap another pattern, without
 * comparing each. It is a trie of tokens that only grows. */
#pragma once

#include "base/arena.h"
#include "base/buf.h"
#include "base/map.h"
#include "base/vec.h"

/* Zero-initialised is empty. */
typedef struct SubjectTree {
    Arena *arena;
    struct SubjectNode *root;
    Map edges; /* a node's address and a token -> the child */
    Buf key;   /* room for a key of edges */
} SubjectTree;

typedef VEC(size_t) Positions;

void subject_tree_done(SubjectTree *tree);

/* Copies pattern, which need not be valid. position: its place in the caller's list. */
void subject_tree_add(SubjectTree *tree, Slice pattern, size_t position);

/* The positions of the patterns for which subject_is_subset(inner, pattern) holds, in ascending
 * order. The caller frees them with vec_done. */
Positions subject_tree_covering(SubjectTree *tree, Slice inner);
/* The same for subject_overlaps. A "*" of other visits every token that the tree has there. */
Positions subject_tree_overlapping(SubjectTree *tree, Slice other);
