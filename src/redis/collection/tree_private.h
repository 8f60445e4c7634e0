/* The pages of a tree in memory. */
#pragma once

#include "redis/collection/tree.h"

enum {
    /* A page splits beyond these. One entry alone in a leaf may be larger, and so may up to three
     * in an inner page. */
    PAGE_BYTES_MAX = 2048,
    LEAF_ENTRIES_MAX = 128,
    CHILDREN_MAX = 64,
    /* The changes at an end of a tree share their pages in a round. Any other change pays alone for
     * all bytes of its pages, so it splits them at such a part of those limits. */
    SCATTERED_DIVISOR = 2,
    TREE_LEVEL_MAX = 48,
};

typedef struct TreeNode {
    TreeEntry *entries;
    size_t len, cap;
    unsigned level; /* It is 0 for a leaf. */
    bool is_changed;
    bool has_changed_child; /* It matters only if the node itself is unchanged. */
} TreeNode;

void *tree_alloc(Tree *tree, size_t bytes);
Slice tree_copy(Tree *tree, Slice bytes);
TreeNode *tree_new_node(Tree *tree, unsigned level, size_t cap);
/* NULL means that the tree is broken. */
TreeNode *tree_load(Tree *tree, TreeEntry *parent, unsigned level);
