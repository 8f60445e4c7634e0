#include "proto/subject_tree.h"

#include "base/sort.h"

typedef struct Entry {
    struct Entry *next;
    size_t position;
} Entry;

typedef struct SubjectNode {
    struct SubjectNode *first_child, *next_sibling;
    struct SubjectNode *star; /* the child for "*" */
    Entry *ends, *tails;      /* the patterns that end here, and those that go on with ">" */
} SubjectNode;

void subject_tree_done(SubjectTree *tree) {
    arena_free(tree->arena);
    map_done(&tree->edges);
    buf_done(&tree->key);
    *tree = (SubjectTree){0};
}

static bool is_tail(Slice token, Slice behind) {
    return behind.ptr == NULL && slice_equal(token, LIT(">"));
}

static Slice edge_key(SubjectTree *tree, const SubjectNode *parent, Slice token) {
    const uintptr_t address = (uintptr_t)parent;
    buf_clear(&tree->key);
    buf_append_bytes(&tree->key, &address, sizeof address);
    buf_append(&tree->key, token);
    return buf_slice(&tree->key);
}

static SubjectNode *find_or_add_child(SubjectTree *tree, SubjectNode *parent, Slice token) {
    const bool is_star = slice_equal(token, LIT("*"));
    const Slice key = edge_key(tree, parent, token);
    SubjectNode *child = is_star ? parent->star : map_get(&tree->edges, key);
    if (child)
        return child;
    child = arena_zalloc(tree->arena, sizeof *child);
    child->next_sibling = parent->first_child;
    parent->first_child = child;
    if (is_star)
        parent->star = child;
    else
        (void)map_put(&tree->edges, arena_copy(tree->arena, key), child);
    return child;
}

void subject_tree_add(SubjectTree *tree, Slice pattern, size_t position) {
    if (tree->root == NULL) {
        tree->arena = arena_new_small();
        tree->root = arena_zalloc(tree->arena, sizeof *tree->root);
    }
    SubjectNode *node = tree->root;
    Entry **list = &node->ends, *entry = arena_alloc(tree->arena, sizeof *entry);
    for (Slice token; slice_cut(&pattern, '.', &token);) {
        if (!is_tail(token, pattern))
            node = find_or_add_child(tree, node, token);
        list = is_tail(token, pattern) ? &node->tails : &node->ends;
    }
    *entry = (Entry){*list, position};
    *list = entry;
}

/* A pattern may have more tokens than the stack has room for calls, so the search does not recurse.
 */
typedef struct Branch {
    const SubjectNode *node;
    Slice rest;      /* the tokens behind those that lead to node */
    bool is_in_tail; /* rest is a ">" that has taken a token already */
} Branch;

typedef struct Search {
    SubjectTree *tree;
    bool wants_overlaps;
    VEC(Branch) due;
    Positions found;
} Search;

static void take(Search *search, const Entry *entry) {
    for (; entry; entry = entry->next)
        vec_push(&search->found, entry->position);
}

static void visit(Search *search, Branch branch) {
    const SubjectNode *node = branch.node, *child;
    Slice rest = branch.rest, token;
    if (branch.is_in_tail || rest.ptr == NULL)
        take(search, node->ends);
    if (!slice_cut(&rest, '.', &token))
        return;
    take(search, node->tails);
    const bool at_tail = is_tail(token, rest);
    if (search->wants_overlaps && (at_tail || slice_equal(token, LIT("*")))) {
        for (child = node->first_child; child; child = child->next_sibling)
            vec_push(&search->due, ((Branch){child, at_tail ? token : rest, at_tail}));
    } else if (!at_tail) {
        if (node->star)
            vec_push(&search->due, ((Branch){node->star, rest}));
        if ((child = map_get(&search->tree->edges, edge_key(search->tree, node, token))))
            vec_push(&search->due, ((Branch){child, rest}));
    }
}

static int compare_positions(const void *a, const void *b) {
    const size_t x = *(const size_t *)a, y = *(const size_t *)b;
    return (x > y) - (x < y);
}

static Positions find(Search search, Slice pattern) {
    if (search.tree->root)
        visit(&search, (Branch){search.tree->root, pattern});
    while (search.due.len)
        visit(&search, vec_pop(&search.due));
    vec_done(&search.due);
    sort_array(search.found.at, search.found.len, compare_positions);
    return search.found;
}

Positions subject_tree_covering(SubjectTree *tree, Slice inner) {
    return find((Search){.tree = tree}, inner);
}

Positions subject_tree_overlapping(SubjectTree *tree, Slice other) {
    return find((Search){.tree = tree, .wants_overlaps = true}, other);
}
