/* Reads the pages of a tree into memory, and writes them. */
#include "base/bytes.h"
#include "redis/collection/tree_private.h"
#include "stream/index/packed.h"

enum {
    PAGE_VERSION = 1,
    /* A tree that holds more writes its changes, and forgets its pages. */
    HELD_BYTES_MAX = 512 * 1024,
};

void *tree_alloc(Tree *tree, size_t bytes) {
    if (!tree->arena)
        tree->arena = arena_new_small();
    tree->held_bytes += bytes;
    return arena_alloc(tree->arena, bytes);
}

Slice tree_copy(Tree *tree, Slice bytes) {
    char *to = bytes.len ? tree_alloc(tree, bytes.len) : NULL;
    return to ? bytes_keep(&to, bytes) : LIT("");
}

TreeNode *tree_new_node(Tree *tree, unsigned level, size_t cap) {
    TreeNode *node = tree_alloc(tree, sizeof *node + cap * sizeof(TreeEntry));

    *node = (TreeNode){.entries = (TreeEntry *)(node + 1), .cap = cap, .level = level};
    return node;
}

void tree_done(Tree *tree) {
    arena_free(tree->arena);
    arena_free(tree->old_arena);
    *tree = (Tree){0};
}

/* ---- reading ---- */

static bool parse_entry(Slice *from, unsigned level, TreeEntry *entry) {
    *entry = (TreeEntry){.count = 1};
    if (!packed_read_slice(from, &entry->key))
        return false;
    if (level == 0)
        return packed_read_slice(from, &entry->value);
    return packed_read_u64(from, &entry->count) && packed_read_u64(from, &entry->page.number) &&
           packed_read_u64(from, &entry->page.serial) && entry->count && entry->page.serial;
}

static TreeNode *parse_page(Tree *tree, Slice bytes, const TreeEntry *parent, unsigned level) {
    uint64_t version, serial, own_level, len, left = parent->count;

    if (!packed_read_u64(&bytes, &version) || version != PAGE_VERSION ||
        !packed_read_u64(&bytes, &serial) || serial != parent->page.serial ||
        !packed_read_u64(&bytes, &own_level) || own_level != level || level > TREE_LEVEL_MAX ||
        !packed_read_u64(&bytes, &len) || len > LEAF_ENTRIES_MAX)
        return NULL;
    TreeNode *node = tree_new_node(tree, level, len + 1);
    for (bytes = tree_copy(tree, bytes); node->len < len; node->len++) {
        TreeEntry *entry = &node->entries[node->len];
        if (!parse_entry(&bytes, level, entry) || entry->count > left)
            return NULL;
        left -= entry->count;
    }
    return left || bytes.len ? NULL : node;
}

TreeNode *tree_load(Tree *tree, TreeEntry *parent, unsigned level) {
    Slice bytes;

    if (tree->is_broken)
        return NULL;
    if (!parent->child && tree->store->read(tree->store, parent->page.number, &bytes))
        parent->child = parse_page(tree, bytes, parent, level);
    if (!parent->child) {
        tree->is_broken = true;
        tree->store->on_broken(tree->store);
    }
    return parent->child;
}

/* ---- writing ---- */

static void write_page(Buf *out, const TreeNode *node, uint64_t serial) {
    packed_write_u64(out, PAGE_VERSION);
    packed_write_u64(out, serial);
    packed_write_u64(out, node->level);
    packed_write_u64(out, node->len);
    for (const TreeEntry *entry = node->entries; entry < node->entries + node->len; entry++) {
        packed_write_slice(out, entry->key);
        if (node->level == 0) {
            packed_write_slice(out, entry->value);
            continue;
        }
        packed_write_u64(out, entry->count);
        packed_write_u64(out, entry->page.number);
        packed_write_u64(out, entry->page.serial);
    }
}

static void flush_node(Tree *tree, TreeEntry *parent, Buf *page) {
    TreeNode *node = parent->child;

    if (!node->is_changed && !node->has_changed_child)
        return;
    node->has_changed_child = false;
    for (size_t i = 0; node->level && i < node->len; i++)
        if (node->entries[i].child)
            flush_node(tree, &node->entries[i], page);
    if (!node->is_changed)
        return;
    if (!parent->page.serial)
        parent->page = tree->store->allocate(tree->store);
    buf_clear(page);
    (void)buf_reserve(page, PAGE_BYTES_MAX);
    write_page(page, node, parent->page.serial);
    tree->store->write(tree->store, parent->page.number, buf_slice(page));
    node->is_changed = false;
}

void tree_flush(Tree *tree) {
    Buf page = {0};

    if (tree->root.child && !tree->is_broken)
        flush_node(tree, &tree->root, &page);
    buf_done(&page);
}

/* The caller may still use what the call before has given it, so that memory goes next time. */
void tree_trim(Tree *tree) {
    if (tree->store && tree->held_bytes > HELD_BYTES_MAX && !tree->is_broken) {
        tree_flush(tree);
        arena_free(tree->old_arena);
        tree->old_arena = tree->arena;
        tree->arena = NULL;
        tree->held_bytes = 0;
        tree->root.child = tree->last_leaf = NULL;
    }
}
