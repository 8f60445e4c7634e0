/* The trie knows tokens only by their hashes, and has no nodes below one that a single pattern
 * passes. So it names candidates, and a search compares each of those. */
#include "proto/subject_tree.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/sort.h"
#include "proto/subject.h"

/* An index into nodes; the root is nobody's child, so 0 also means none. */
typedef uint32_t NodeId;
/* An index into entries, plus one; 0 = none. */
typedef uint32_t EntryId;

enum { ROOT = 0, EDGES_MIN = 16 };

typedef struct SubjectTreeEntry {
    const char *text;
    uint32_t len, position;
    uint32_t rest_at; /* where the tokens begin that have no nodes; beyond len: there are none */
    EntryId next;
} Entry;

typedef struct SubjectTreeNode {
    NodeId parent, first_child, next_sibling;
    NodeId star;         /* the child for "*" */
    EntryId ends, tails; /* the patterns that end here, and those that go on with ">" */
    EntryId alone;       /* the only pattern that leads here; then the node has nothing else */
} Node;

typedef struct SubjectTreeEdge {
    uint32_t hash; /* of the parent and the token */
    NodeId child;
} Edge;

void subject_tree_done(SubjectTree *tree) {
    vec_done(&tree->entries);
    vec_done(&tree->nodes);
    mem_free(tree->edges);
    *tree = (SubjectTree){0};
}

static bool is_star(Slice token) {
    return slice_equal(token, LIT("*"));
}

static bool is_tail(Slice token, Slice behind) {
    return behind.ptr == NULL && slice_equal(token, LIT(">"));
}

static uint32_t edge_hash(NodeId parent, Slice token) {
    return (uint32_t)hash_slice(token) + parent * 0x9e3779b1u;
}

/* The edge, or the free slot where it belongs. */
static Edge *find_edge(const SubjectTree *tree, NodeId parent, uint32_t hash) {
    for (size_t at = hash;; at++) {
        Edge *edge = &tree->edges[at & (tree->edge_cap - 1)];
        if (!edge->child || (edge->hash == hash && tree->nodes.at[edge->child].parent == parent))
            return edge;
    }
}

/* Keeps the table of edges two thirds full at most. */
static void reserve_nodes(SubjectTree *tree, size_t count) {
    Edge *old = tree->edges;
    size_t old_cap = tree->edge_cap;
    vec_reserve(&tree->nodes, count + 1);
    if (tree->nodes.len == 0)
        vec_push(&tree->nodes, (Node){0});
    while (tree->edge_cap * 2 < (tree->nodes.len + count) * 3)
        tree->edge_cap = tree->edge_cap ? tree->edge_cap * 2 : EDGES_MIN;
    if (tree->edge_cap == old_cap)
        return;
    tree->edges = mem_zalloc(tree->edge_cap * sizeof *tree->edges);
    for (size_t i = 0; i < old_cap; i++)
        if (old[i].child)
            *find_edge(tree, tree->nodes.at[old[i].child].parent, old[i].hash) = old[i];
    mem_free(old);
}

void subject_tree_reserve(SubjectTree *tree, size_t count) {
    vec_reserve(&tree->entries, count);
    reserve_nodes(tree, count);
}

static NodeId find_or_add_child(SubjectTree *tree, NodeId parent, Slice token) {
    reserve_nodes(tree, 1);
    Node *node = &tree->nodes.at[parent];
    NodeId *child = &node->star;
    if (!is_star(token)) {
        const uint32_t hash = edge_hash(parent, token);
        Edge *edge = find_edge(tree, parent, hash);
        edge->hash = hash;
        child = &edge->child;
    }
    if (*child)
        return *child;
    ASSERT(tree->nodes.len < UINT32_MAX);
    *child = (NodeId)tree->nodes.len++;
    tree->nodes.at[*child] = (Node){.parent = parent, .next_sibling = node->first_child};
    return node->first_child = *child;
}

/* Takes a pattern one token on from a node, and returns the child. 0: it stays in that node. */
static NodeId descend(SubjectTree *tree, NodeId from, EntryId id) {
    Entry *entry = &tree->entries.at[id - 1];
    EntryId *list = &tree->nodes.at[from].ends;
    Slice rest = slice_from_at(slice_from(entry->text, entry->len), entry->rest_at), token;
    if (entry->rest_at <= entry->len && slice_cut(&rest, '.', &token)) {
        entry->rest_at += (uint32_t)token.len + 1;
        if (!is_tail(token, rest))
            return find_or_add_child(tree, from, token);
        list = &tree->nodes.at[from].tails;
    }
    entry->next = *list;
    *list = id;
    return 0;
}

void subject_tree_add(SubjectTree *tree, Slice pattern, size_t position) {
    ASSERT(pattern.len < UINT32_MAX && position < UINT32_MAX);
    subject_tree_reserve(tree, 1);
    vec_push(&tree->entries, ((Entry){pattern.ptr, (uint32_t)pattern.len, (uint32_t)position}));
    const EntryId id = (EntryId)tree->entries.len;
    for (NodeId node = ROOT;;) {
        const size_t first_new = tree->nodes.len;
        if (!(node = descend(tree, node, id)))
            return;
        const EntryId other = tree->nodes.at[node].alone;
        tree->nodes.at[node].alone = node >= first_new ? id : 0;
        if (node >= first_new)
            return;
        const NodeId below = other ? descend(tree, node, other) : 0;
        if (below)
            tree->nodes.at[below].alone = other;
    }
}

/* A pattern may have more tokens than the stack has room for calls, so the search does not recurse.
 */
typedef struct Branch {
    NodeId node;
    Slice rest;      /* the tokens behind those that lead to node */
    bool is_in_tail; /* rest is a ">" that has taken a token already */
} Branch;

typedef bool Relation(Slice asked, Slice pattern);

typedef struct Search {
    const SubjectTree *tree;
    Slice asked;
    Relation *holds;
    size_t end;       /* of the positions that count */
    Positions *found; /* NULL: the first one ends the search */
    VEC(Branch) due;
} Search;

/* Here and below, true ends the search. */
static bool take(Search *search, EntryId id) {
    for (const Entry *entry; id; id = entry->next) {
        entry = &search->tree->entries.at[id - 1];
        if (entry->position >= search->end ||
            !search->holds(search->asked, slice_from(entry->text, entry->len)))
            continue;
        if (!search->found)
            return true;
        vec_push(search->found, entry->position);
    }
    return false;
}

/* Follows one path, and leaves those that branch off in due. */
static bool follow(Search *search, Branch branch) {
    const Node *nodes = search->tree->nodes.at;
    Slice token;
    do {
        const Node *node = &nodes[branch.node];
        if (node->alone)
            return take(search, node->alone);
        if ((branch.is_in_tail || branch.rest.ptr == NULL) && take(search, node->ends))
            return true;
        if (!slice_cut(&branch.rest, '.', &token))
            return false;
        if (take(search, node->tails))
            return true;
        const bool at_tail = is_tail(token, branch.rest);
        if (search->holds == subject_overlaps && (at_tail || is_star(token))) {
            for (NodeId child = node->first_child; child; child = nodes[child].next_sibling)
                vec_push(&search->due, ((Branch){child, at_tail ? token : branch.rest, at_tail}));
            return false;
        }
        NodeId child = find_edge(search->tree, branch.node, edge_hash(branch.node, token))->child;
        if (child && node->star)
            vec_push(&search->due, ((Branch){node->star, branch.rest}));
        branch.node = child ? child : node->star;
    } while (branch.node);
    return false;
}

static bool run(Search *search) {
    bool is_found = search->tree->entries.len && follow(search, (Branch){ROOT, search->asked});
    while (!is_found && search->due.len)
        is_found = follow(search, vec_pop(&search->due));
    vec_done(&search->due);
    return is_found;
}

static int compare_positions(const void *a, const void *b) {
    const size_t x = *(const size_t *)a, y = *(const size_t *)b;
    return (x > y) - (x < y);
}

static Positions find_all(const SubjectTree *tree, Slice asked, Relation *holds) {
    Positions found = {0};
    (void)run(&(Search){tree, asked, holds, SIZE_MAX, &found});
    sort_array(found.at, found.len, compare_positions);
    return found;
}

Positions subject_tree_covering(const SubjectTree *tree, Slice inner) {
    return find_all(tree, inner, subject_is_subset);
}

Positions subject_tree_overlapping(const SubjectTree *tree, Slice other) {
    return find_all(tree, other, subject_overlaps);
}

bool subject_tree_overlaps(const SubjectTree *tree, Slice other) {
    return run(&(Search){tree, other, subject_overlaps, SIZE_MAX});
}

static bool is_matched_by(Slice subject, Slice pattern) {
    return subject_matches(pattern, subject);
}

bool subject_tree_matches(const SubjectTree *tree, size_t end, Slice subject) {
    return run(&(Search){tree, subject, is_matched_by, end});
}
