/* Tree: a B+tree of keys and values, whose inner pages count the entries below each child. So it
 * finds an entry by its key or by its rank. Either all its entries have keys, which are unique and
 * ordered bytewise, or all keys are empty.
 *
 * It reads pages when it needs them, changes them in memory, and writes them at tree_flush, or at
 * tree_trim if it holds too many. A page is packed (stream/index/packed.h):
 *
 *   version (1) | serial | level | count | of each entry in a leaf: key (len, bytes) | value (len,
 * bytes) of each child: its lowest key (len, bytes) | its entries | its number | its serial */
#pragma once

#include "base/arena.h"
#include "base/buf.h"

/* Numbers are used again, so a page also has a serial that no other page of its collection has had.
 */
typedef struct PageRef {
    uint64_t number, serial; /* A serial of 0 means that the page is not written yet. */
} PageRef;

typedef struct TreeStore TreeStore;
struct TreeStore {
    /* The bytes are borrowed until the next call. False means that there is no such page. */
    bool (*read)(TreeStore *store, uint64_t number, Slice *out_bytes);
    /* The page is written before the next one is allocated. */
    PageRef (*allocate)(TreeStore *store);
    void (*write)(TreeStore *store, uint64_t number, Slice bytes);
    void (*remove)(TreeStore *store, uint64_t number);
    /* A page is missing, or is not what its parent says. The tree does nothing from then on. */
    void (*on_broken)(TreeStore *store);
};

typedef struct TreeEntry {
    Slice key;
    union {
        Slice value; /* in a leaf */
        PageRef page;
    };
    uint64_t count;
    struct TreeNode *child; /* It is NULL unless the page is in memory. */
} TreeEntry;

/* Zeroed, it is empty. */
typedef struct Tree {
    /* The owner sets these before the first use, and keeps root.page, root.count and level after a
     * flush. It may set store later: until then nothing leaves the memory. */
    TreeStore *store;
    TreeEntry root;
    unsigned level;
    size_t held_bytes; /* It says about how much memory the tree has. */
    /* The rest is private. */
    bool is_broken;
    Arena *arena, *old_arena;
    struct TreeNode *last_leaf; /* tree_at has used it last. */
    uint64_t last_leaf_rank;
} Tree;

void tree_done(Tree *tree);

static inline uint64_t tree_len(const Tree *tree) {
    return tree->root.count;
}

/* The results are borrowed until the second next tree_trim. The tree copies what it is given. */
bool tree_at(Tree *tree, uint64_t rank, Slice *out_key, Slice *out_value);
/* This sets the number of lower keys in any case. */
bool tree_find(Tree *tree, Slice key, uint64_t *out_rank, Slice *out_value);

/* The key is new. */
void tree_insert(Tree *tree, Slice key, Slice value);
/* This is for a tree that is not searched by key. rank may be its length. */
void tree_insert_at(Tree *tree, uint64_t rank, Slice key, Slice value);
void tree_replace_at(Tree *tree, uint64_t rank, Slice value);
/* The ranks exist. This reads no leaf that goes as a whole. */
void tree_remove(Tree *tree, uint64_t first, uint64_t count);

void tree_flush(Tree *tree);
void tree_trim(Tree *tree);
