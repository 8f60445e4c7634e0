/* Walks over the subjects of an index: all of them, or those that a pattern covers. */
#include "base/buf.h"
#include "proto/subject.h"
#include "store/index_file/index_try.h"
#include "stream/index/subject_base.h"
#include "stream/index/subject_index_private.h"

static bool are_all_below(const SubjectIndex *index, Slice prefix) {
    uint32_t id = index->root;
    Slice rest = prefix, token;
    for (unsigned depth = 0; id && rest.len; depth++) {
        const SubjectNode *node = node_at(index, id);
        slice_cut(&rest, '.', &token);
        if (depth == NODE_DEPTH_MAX || node->count)
            return false;
        id = node->child;
        if (id && (node_at(index, id)->next || !slice_equal(node_token(node_at(index, id)), token)))
            return false;
    }
    return true;
}

bool subject_index_is_all_below(const SubjectIndex *index, Slice prefix) {
    if (index->base && !slice_starts_with(buf_slice(&index->base->common), prefix) &&
        index->base->stack->ordinal_count)
        return false;
    return are_all_below(index, prefix) && (!index->below || are_all_below(index->below, prefix));
}

const IndexStack *subject_index_stack(const SubjectIndex *index) {
    return index->base ? index->base->stack : NULL;
}

static void each_of_base(const SubjectIndex *index,
                         void (*each)(void *cookie, const SubjectId *ids, size_t count),
                         void *cookie) {
    enum { AT_ONCE = 1024 };
    SubjectId ids[AT_ONCE];
    size_t len = 0;
    uint32_t count = index->base ? index->base->stack->ordinal_count : 0;
    for (uint32_t ordinal = 0; ordinal < count; ordinal++) {
        if (subject_base_is_changed(index->base, ordinal))
            continue;
        ids[len++] = ordinal | SUBJECT_OF_BASE;
        if (len == AT_ONCE) {
            each(cookie, ids, len);
            len = 0;
        }
    }
    if (len)
        each(cookie, ids, len);
}

/* Those of a list of what was set aside that count. */
typedef struct EachThere {
    const SubjectIndex *below;
    void (*each)(void *cookie, const SubjectId *ids, size_t count);
    void *cookie;
} EachThere;

static void each_there(void *cookie, const SubjectId *ids, size_t count) {
    const EachThere *there = cookie;
    for (size_t i = 0; i < count; i++)
        if (is_there_below(slab_at(there->below, ids[i])))
            there->each(there->cookie, &ids[i], 1);
}

void subject_index_each_list(const SubjectIndex *index,
                             void (*each)(void *cookie, const SubjectId *ids, size_t count),
                             void *cookie) {
    each_of_base(index, each, cookie);
    subject_index_each_of_heap(index, each, cookie);
}

void subject_index_each_of_heap(const SubjectIndex *index,
                                void (*each)(void *cookie, const SubjectId *ids, size_t count),
                                void *cookie) {
    uint32_t id = index->root;
    if (index->below) {
        EachThere there = {index->below, each, cookie};
        subject_index_each_list(index->below, each_there, &there);
    }
    while (id) {
        SubjectNode *node = node_at(index, id);
        if (node->count)
            each(cookie, node_list(node), node->count);
        id = node_after(index, id);
    }
}

/* ---- scan ---- */

typedef enum ScanPart { PART_HEAP, PART_BELOW, PART_BASE } ScanPart;

typedef struct Scan {
    SubjectIndex *index;
    Slice pattern;
    SubjectEach *each;
    void *cookie;
    SubjectCursor *at;
    uint64_t looks; /* that are left */
    Slice tokens[NODE_DEPTH_MAX];
    unsigned last; /* the last token's depth; NODE_DEPTH_MAX: it lies deeper than the trie goes */
    bool is_open;  /* the last token is ">" */
} Scan;

static void split_pattern(Scan *scan) {
    Slice rest = scan->pattern;
    for (scan->last = 0; scan->last < NODE_DEPTH_MAX; scan->last++) {
        slice_cut(&rest, '.', &scan->tokens[scan->last]);
        if (rest.ptr == NULL)
            break;
    }
    scan->is_open = scan->last < NODE_DEPTH_MAX && slice_equal(scan->tokens[scan->last], LIT(">"));
}

/* The pattern takes any token below a node of that depth. */
static bool takes_any(const Scan *scan, unsigned depth) {
    if (depth >= scan->last && scan->is_open)
        return true;
    return slice_equal(scan->tokens[depth], LIT("*"));
}

/* Subjects that hang at the node; with is_checked only those that the whole pattern covers. */
static ScanEnd scan_list(Scan *scan, uint32_t id, bool is_checked) {
    SubjectNode *node = node_at(scan->index, id);
    const uint32_t *list = node_list(node);
    const uint32_t from = scan->at->item;
    const uint32_t end =
        node->count - from > scan->looks ? from + (uint32_t)scan->looks : node->count;
    for (uint32_t i = from; i < end; i++) {
        SubjectEntry *entry = subject_index_entry(scan->index, list[i]);
        if (!is_there_below(entry) ||
            (is_checked && !subject_matches(scan->pattern, subject_entry_text(entry))))
            continue;
        scan->at->item = i; /* an abandoned scan goes on here (index_try.h) */
        if (!scan->each(scan->cookie, list[i], entry))
            return SCAN_STOPPED;
    }
    scan->looks -= end - from;
    scan->at->item = end < node->count ? end : 0;
    return end < node->count ? SCAN_PAUSED : SCAN_WHOLE;
}

/* The subject one token below the node, by its whole text. 0 = none. */
static SubjectId find_by_text(const Scan *scan, uint32_t id, Slice token) {
    Slice path[NODE_DEPTH_MAX];
    unsigned depth = 0;
    for (; id != scan->index->root; id = node_at(scan->index, id)->parent)
        path[depth++] = node_token(node_at(scan->index, id));
    Buf text = {0};
    while (depth) {
        buf_append(&text, path[--depth]);
        buf_append_char(&text, '.');
    }
    buf_append(&text, token);
    SubjectId found = subject_index_find_heap(scan->index, buf_slice(&text));
    buf_done(&text);
    return found;
}

static SubjectId find_in_list(const Scan *scan, SubjectNode *node, Slice token) {
    for (uint32_t i = 0; i < node->count; i++) {
        Slice text = subject_entry_text(slab_at(scan->index, node_list(node)[i]));
        if (text.len > token.len && text.ptr[text.len - token.len - 1] == '.' &&
            slice_equal(slice_from_at(text, text.len - token.len), token))
            return node_list(node)[i];
    }
    return 0;
}

/* The subject one token below the node, which is not the root. */
static bool scan_child(const Scan *scan, uint32_t id, Slice token) {
    enum { SHORT_LIST = 8 };
    SubjectNode *node = node_at(scan->index, id);
    SubjectId found =
        node->count <= SHORT_LIST ? find_in_list(scan, node, token) : find_by_text(scan, id, token);
    SubjectEntry *entry = found ? slab_at(scan->index, found) : NULL;
    return !entry || !is_there_below(entry) || scan->each(scan->cookie, found, entry);
}

static ScanEnd scan_node(Scan *scan, uint32_t id, unsigned depth) {
    if (depth < scan->last)
        return SCAN_WHOLE;
    if (scan->last == NODE_DEPTH_MAX || takes_any(scan, depth))
        return scan_list(scan, id, scan->last == NODE_DEPTH_MAX);
    return scan_child(scan, id, scan->tokens[depth]) ? SCAN_WHOLE : SCAN_STOPPED;
}

/* The next node that the pattern leads to, parents before their children; 0 = none. */
static uint32_t next_node(const Scan *scan, uint32_t id, unsigned *depth) {
    const SubjectNode *node = node_at(scan->index, id);
    uint32_t child = *depth < scan->last || scan->is_open ? node->child : 0;
    if (child && !takes_any(scan, *depth))
        child = subject_index_find_node(scan->index, id, scan->tokens[*depth]);
    if (child) {
        ++*depth;
        return child;
    }
    for (; *depth; --*depth, node = node_at(scan->index, node->parent))
        if (node->next && takes_any(scan, *depth - 1))
            return node->next;
    return 0;
}

/* index may be NULL. */
static ScanEnd scan_trie(Scan *scan, SubjectIndex *index) {
    SubjectCursor *at = scan->at;
    scan->index = index;
    if (!at->node && index)
        at->node = index->root;
    for (; at->node; at->node = next_node(scan, at->node, &at->depth)) {
        if (scan->looks == 0)
            return SCAN_PAUSED;
        scan->looks--;
        ScanEnd end = scan_node(scan, at->node, at->depth);
        if (end != SCAN_WHOLE)
            return end;
    }
    at->part++;
    return SCAN_WHOLE;
}

static ScanEnd scan_file(Scan *scan, SubjectBase *base, const IndexLevel *level) {
    IndexFileScan file;
    IndexCleanup cleanup;
    uint32_t ordinal, *at = &scan->at->base_at;
    uint64_t looks = scan->looks;
    Slice text;
    bool is_all = slice_equal(scan->pattern, LIT(">"));
    ScanEnd end = SCAN_WHOLE;
    index_file_scan_begin(&file, level->file, subject_literal_begin(scan->pattern));
    index_cleanup_push(&cleanup, &file.text);
    if (*at > level->first_ordinal)
        index_file_scan_skip(&file, *at - level->first_ordinal);
    while (end == SCAN_WHOLE && index_file_scan_next(&file, &ordinal, &text)) {
        ordinal += level->first_ordinal;
        if (ordinal < *at)
            continue;
        *at = ordinal;
        if (looks-- == 0)
            end = SCAN_PAUSED;
        else if (!subject_base_is_changed(base, ordinal) &&
                 (is_all || subject_matches(scan->pattern, text)) &&
                 !scan->each(scan->cookie, ordinal | SUBJECT_OF_BASE,
                             subject_base_copy_as(base, ordinal, text)))
            end = SCAN_STOPPED;
        *at += end == SCAN_WHOLE; /* an abandoned scan goes on behind it (index_try.h) */
    }
    index_cleanup_pop(&cleanup);
    index_file_scan_done(&file);
    scan->looks = end == SCAN_PAUSED ? 0 : looks;
    return end;
}

static ScanEnd scan_base(Scan *scan, SubjectBase *base) {
    ScanEnd end = SCAN_WHOLE;
    for (const IndexLevel *level = base->stack->levels; level->file && end == SCAN_WHOLE; level++)
        if (scan->at->base_at < level[1].first_ordinal)
            end = scan_file(scan, base, level);
    return end;
}

SubjectCursor subject_cursor_at(const SubjectIndex *index, uint32_t base_at) {
    return (SubjectCursor){
        .base_at = base_at, .changes = index->changes, .below = index->below, .base = index->base};
}

bool subject_cursor_is_stale(const SubjectCursor *cursor, const SubjectIndex *index) {
    return cursor->changes != index->changes || cursor->below != index->below ||
           cursor->base != index->base;
}

ScanEnd subject_index_scan_some(SubjectIndex *index, Slice pattern, SubjectCursor *cursor,
                                uint64_t *looks, SubjectEach *each, void *cookie) {
    Scan scan; /* split_pattern fills in the rest */
    scan.pattern = pattern;
    scan.each = each;
    scan.cookie = cookie;
    scan.at = cursor;
    scan.looks = *looks;
    split_pattern(&scan);
    ScanEnd end = cursor->part == PART_HEAP ? scan_trie(&scan, index) : SCAN_WHOLE;
    if (cursor->part == PART_BELOW)
        end = scan_trie(&scan, index->below);
    if (cursor->part == PART_BASE && index->base)
        end = scan_base(&scan, index->base);
    *looks = scan.looks;
    return end;
}

static bool scan_literal(SubjectIndex *index, Slice subject, SubjectEach *each, void *cookie) {
    SubjectId id = subject_index_find(index, subject);
    SubjectEntry *entry = id ? subject_index_entry(index, id) : NULL;
    return !entry || !entry->count || each(cookie, id, entry);
}

bool subject_index_scan(SubjectIndex *index, Slice pattern, SubjectEach *each, void *cookie) {
    if (pattern.len == 0)
        return true;
    if (!subject_has_wildcard(pattern))
        return scan_literal(index, pattern, each, cookie);
    SubjectCursor cursor = subject_cursor_at(index, 0);
    uint64_t looks = UINT64_MAX;
    return subject_index_scan_some(index, pattern, &cursor, &looks, each, cookie) == SCAN_WHOLE;
}
