/* Finds, inserts and removes the entries of a tree, and splits and merges its pages. */
#include "base/assert.h"
#include "redis/collection/tree_private.h"

/* It leads to an entry, or to where one belongs. */
typedef struct Way {
    bool is_by_key;
    Slice key;
    uint64_t rank; /* Without is_by_key, it counts from the current node's first entry. */
} Way;

/* ---- finding ---- */

static size_t count_lower_keys(const TreeNode *node, size_t low, Slice key, bool with_equal) {
    for (size_t high = node->len; low < high;) {
        const size_t middle = low + (high - low) / 2;
        if (slice_compare(node->entries[middle].key, key) < with_equal)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* The key of an inner node's first child means nothing. */
static size_t follow(const TreeNode *node, Way *way) {
    size_t at = 0;

    if (node->level == 0)
        return way->is_by_key ? count_lower_keys(node, 0, way->key, false) : way->rank;
    if (way->is_by_key)
        return count_lower_keys(node, 1, way->key, true) - 1;
    for (; at + 1 < node->len && way->rank >= node->entries[at].count; at++)
        way->rank -= node->entries[at].count;
    return at;
}

static uint64_t count_entries(const TreeNode *node, size_t end) {
    uint64_t count = 0;

    for (size_t i = 0; i < end; i++)
        count += node->entries[i].count;
    return count;
}

bool tree_at(Tree *tree, uint64_t rank, Slice *out_key, Slice *out_value) {
    if (tree->is_broken || rank >= tree_len(tree))
        return false;
    if (!tree->last_leaf || rank - tree->last_leaf_rank >= tree->last_leaf->len) {
        Way way = {.rank = rank};
        TreeNode *node = tree_load(tree, &tree->root, tree->level);
        while (node && node->level)
            node = tree_load(tree, &node->entries[follow(node, &way)], node->level - 1);
        if (!node)
            return false;
        tree->last_leaf = node;
        tree->last_leaf_rank = rank - way.rank;
    }
    const TreeEntry *entry = &tree->last_leaf->entries[rank - tree->last_leaf_rank];
    *out_key = entry->key;
    *out_value = entry->value;
    return true;
}

bool tree_find(Tree *tree, Slice key, uint64_t *out_rank, Slice *out_value) {
    Way way = {.is_by_key = true, .key = key};

    *out_rank = 0;
    if (tree->is_broken || !tree_len(tree))
        return false;
    for (TreeNode *node = tree_load(tree, &tree->root, tree->level); node;) {
        const size_t at = follow(node, &way);
        *out_rank += node->level ? count_entries(node, at) : at;
        if (node->level) {
            node = tree_load(tree, &node->entries[at], node->level - 1);
        } else if (at < node->len && slice_equal(node->entries[at].key, key)) {
            *out_value = node->entries[at].value;
            return true;
        } else {
            break;
        }
    }
    return false;
}

/* ---- nodes ---- */

static void insert_entries(Tree *tree, TreeNode *node, size_t at, const TreeEntry *entries,
                           size_t count) {
    if (node->len + count > node->cap) {
        node->cap = 2 * (node->len + count);
        node->entries = memcpy(tree_alloc(tree, node->cap * sizeof *entries), node->entries,
                               node->len * sizeof *entries);
    }
    memmove(node->entries + at + count, node->entries + at, (node->len - at) * sizeof *entries);
    memcpy(node->entries + at, entries, count * sizeof *entries);
    node->len += count;
    node->is_changed = true;
}

static void remove_entries(TreeNode *node, size_t at, size_t count) {
    node->len -= count;
    memmove(node->entries + at, node->entries + at + count, (node->len - at) * sizeof(TreeEntry));
    node->is_changed = true;
}

static size_t entry_bytes(const TreeNode *node, size_t at) {
    enum { LEAF_OVERHEAD = 3, CHILD_OVERHEAD = 10 };
    const TreeEntry *entry = &node->entries[at];

    return entry->key.len + (node->level ? CHILD_OVERHEAD : LEAF_OVERHEAD + entry->value.len);
}

static size_t node_bytes(const TreeNode *node) {
    size_t bytes = 0;

    for (size_t i = 0; i < node->len; i++)
        bytes += entry_bytes(node, i);
    return bytes;
}

static size_t entries_max(const TreeNode *node) {
    return node->level ? CHILDREN_MAX : LEAF_ENTRIES_MAX;
}

/* Each half of an inner node keeps two children, so that the tree stays low. */
static size_t entries_min(const TreeNode *node) {
    return node->level ? 2 : 1;
}

/* ---- splitting ---- */

/* It says whether a change was at an end of the whole tree. */
typedef enum Edge { EDGE_NONE, EDGE_FIRST, EDGE_LAST } Edge;

static bool is_overfull(const TreeNode *node, Edge edge) {
    const size_t divisor = edge == EDGE_NONE ? SCATTERED_DIVISOR : 1;

    return node->len > entries_max(node) / divisor ||
           (node->len >= 2 * entries_min(node) && node_bytes(node) > PAGE_BYTES_MAX / divisor);
}

/* A queue grows at its ends, and would leave half of each page empty. */
static size_t find_split(const TreeNode *node, Edge edge) {
    const size_t low = entries_min(node), high = node->len - low, half = node_bytes(node) / 2;
    size_t at = 0;

    if (edge != EDGE_NONE)
        return edge == EDGE_FIRST ? low : high;
    for (size_t bytes = 0; at < high && (at < low || bytes < half); at++)
        bytes += entry_bytes(node, at);
    return at;
}

/* The result is the shortest key above left that is not above right. */
static Slice key_between(Slice left, Slice right) {
    size_t common = 0;

    while (common < left.len && common < right.len && left.ptr[common] == right.ptr[common])
        common++;
    return slice_first(right, common + 1);
}

static void split_child(Tree *tree, TreeNode *parent, size_t at, Edge edge) {
    TreeNode *left = parent->entries[at].child;

    if (!is_overfull(left, edge))
        return;
    const size_t kept = find_split(left, edge), moved = left->len - kept;
    TreeNode *right = tree_new_node(tree, left->level, moved + 1);
    insert_entries(tree, right, 0, left->entries + kept, moved);
    remove_entries(left, kept, moved);
    TreeEntry entry = {
        .key = right->entries[0].key, .count = count_entries(right, moved), .child = right};
    if (left->level)
        right->entries[0].key = LIT("");
    else
        entry.key = key_between(left->entries[kept - 1].key, entry.key);
    parent->entries[at].count -= entry.count;
    insert_entries(tree, parent, at + 1, &entry, 1);
    split_child(tree, parent, at + 1, edge);
    split_child(tree, parent, at, edge);
}

static void split_root(Tree *tree, Edge edge) {
    while (is_overfull(tree->root.child, edge)) {
        TreeNode *root = tree_new_node(tree, ++tree->level, 4);
        insert_entries(tree, root, 0, &tree->root, 1);
        tree->root = (TreeEntry){.count = tree->root.count, .child = root};
        split_child(tree, root, 0, edge);
    }
}

/* ---- merging ---- */

static void free_page(Tree *tree, const TreeEntry *parent) {
    if (parent->page.serial)
        tree->store->remove(tree->store, parent->page.number);
}

static bool merge_with_next(Tree *tree, TreeNode *parent, size_t at) {
    TreeEntry *first = &parent->entries[at], *second = first + 1;
    TreeNode *left = tree_load(tree, first, parent->level - 1),
             *right = tree_load(tree, second, parent->level - 1);

    if (!left || !right || left->len + right->len > entries_max(left) / SCATTERED_DIVISOR ||
        node_bytes(left) + node_bytes(right) + (left->level ? second->key.len : 0) >
            PAGE_BYTES_MAX / SCATTERED_DIVISOR)
        return false;
    if (right->level)
        right->entries[0].key = second->key;
    insert_entries(tree, left, left->len, right->entries, right->len);
    first->count += second->count;
    free_page(tree, second);
    remove_entries(parent, at + 1, 1);
    return true;
}

static void merge_child(Tree *tree, TreeNode *parent, size_t at) {
    const TreeNode *child = at < parent->len ? parent->entries[at].child : NULL;

    if (!child || child->len > entries_max(child) / SCATTERED_DIVISOR / 4 ||
        node_bytes(child) > PAGE_BYTES_MAX / SCATTERED_DIVISOR / 4)
        return;
    if (!(at + 1 < parent->len && merge_with_next(tree, parent, at)) && at > 0)
        (void)merge_with_next(tree, parent, at - 1);
}

static void lower_root(Tree *tree) {
    for (TreeNode *root;
         tree->level && (root = tree_load(tree, &tree->root, tree->level)) && root->len == 1;
         tree->level--) {
        free_page(tree, &tree->root);
        tree->root = root->entries[0];
        tree->root.key = LIT("");
    }
}

/* ---- storing ---- */

typedef struct Change {
    Way way;
    Slice value;
    bool is_new;
    Edge edge; /* It is known once the leaf is reached. */
} Change;

static void change_leaf(Tree *tree, TreeNode *leaf, size_t at, const Change *change) {
    const Slice value = tree_copy(tree, change->value);

    if (change->is_new)
        insert_entries(
            tree, leaf, at,
            &(TreeEntry){.key = tree_copy(tree, change->way.key), .value = value, .count = 1}, 1);
    else
        leaf->entries[at].value = value;
    leaf->is_changed = true;
}

/* The result says whether the node may have become too large. */
static bool change_below(Tree *tree, TreeEntry *parent, unsigned level, Change *change,
                         bool is_first, bool is_last) {
    TreeNode *node = tree_load(tree, parent, level);

    if (!node)
        return false;
    const size_t at = follow(node, &change->way), len = node->len;
    parent->count += change->is_new;
    if (level == 0) {
        if (change->is_new)
            change->edge = is_last && at == len  ? EDGE_LAST
                           : is_first && at == 0 ? EDGE_FIRST
                                                 : EDGE_NONE;
        change_leaf(tree, node, at, change);
        return true;
    }
    node->is_changed |= change->is_new;
    node->has_changed_child = true;
    if (change_below(tree, &node->entries[at], level - 1, change, is_first && at == 0,
                     is_last && at + 1 == len))
        split_child(tree, node, at, change->edge);
    return node->len > len;
}

static void make_change(Tree *tree, Change change) {
    if (tree->is_broken)
        return;
    if (!tree_len(tree))
        tree->root.child = tree_new_node(tree, 0, 8);
    tree->last_leaf = NULL;
    if (change_below(tree, &tree->root, tree->level, &change, true, true))
        split_root(tree, change.edge);
}

void tree_insert(Tree *tree, Slice key, Slice value) {
    make_change(tree, (Change){{.is_by_key = true, .key = key}, value, .is_new = true});
}

void tree_insert_at(Tree *tree, uint64_t rank, Slice key, Slice value) {
    ASSERT(tree->is_broken || rank <= tree_len(tree));
    make_change(tree, (Change){{.key = key, .rank = rank}, value, .is_new = true});
}

void tree_replace_at(Tree *tree, uint64_t rank, Slice value) {
    ASSERT(tree->is_broken || rank < tree_len(tree));
    make_change(tree, (Change){{.rank = rank}, value});
}

/* ---- removing ---- */

static void free_subtree(Tree *tree, TreeEntry *parent, unsigned level) {
    TreeNode *node = level ? tree_load(tree, parent, level) : NULL;

    for (size_t i = 0; node && i < node->len; i++)
        free_subtree(tree, &node->entries[i], level - 1);
    free_page(tree, parent);
}

/* Some entries below parent stay. A queue empties its end pages, so those need no merge. */
static void remove_below(Tree *tree, TreeEntry *parent, unsigned level, uint64_t first,
                         uint64_t count, bool merges) {
    TreeNode *node = tree_load(tree, parent, level);
    Way way = {.rank = first};

    if (!node)
        return;
    const size_t begin = follow(node, &way);
    parent->count -= count;
    node->is_changed = true;
    if (level == 0) {
        remove_entries(node, begin, count);
        return;
    }
    size_t at = begin;
    for (; count && !tree->is_broken; way.rank = 0) {
        TreeEntry *entry = &node->entries[at];
        const uint64_t here = count < entry->count - way.rank ? count : entry->count - way.rank;
        count -= here;
        if (here < entry->count) {
            remove_below(tree, entry, level - 1, way.rank, here, merges);
            at++;
        } else {
            free_subtree(tree, entry, level - 1);
            remove_entries(node, at, 1);
        }
    }
    while (merges && at > begin)
        merge_child(tree, node, --at);
}

void tree_remove(Tree *tree, uint64_t first, uint64_t count) {
    if (tree->is_broken || !count)
        return;
    ASSERT(first < tree_len(tree) && count <= tree_len(tree) - first);
    tree->last_leaf = NULL;
    if (count == tree_len(tree)) {
        free_subtree(tree, &tree->root, tree->level);
        tree->root = (TreeEntry){0};
        tree->level = 0;
        return;
    }
    remove_below(tree, &tree->root, tree->level, first, count,
                 first > 0 && first + count < tree_len(tree));
    lower_root(tree);
}
