#include "stream/index/filter_index.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/slice_list.h"
#include "proto/subject.h"

enum {
    LIST_FILTERS_MIN = 2048, /* fewer go into the trie in a millisecond or two */
    LISTS_MAX = 16,          /* each costs every subject a lookup; further ones go into the trie */
};

typedef struct FilterList {
    FilterNode *node;
    const Slice *filters;
    size_t count;
    FilterLookup *lookup;
    Arena *arena; /* holds the filters, and the lookup is owned; NULL: both are borrowed */
} FilterList;

/* One level of the trie: what may follow the tokens that lead here. */
struct FilterLevel {
    FilterLevel *parent;
    Map children;     /* literal token -> FilterLevel */
    FilterLevel *any; /* "*" */
    FilterNode *here; /* a filter that ends here */
    FilterNode *rest; /* a filter that goes on with ">" */
    uint32_t token_len;
    char token[]; /* that leads here from the parent */
};

/* A filter may have more tokens than the stack has room for calls, so no walk recurses. */
typedef struct Branch {
    const FilterLevel *level;
    Slice rest;      /* the tokens behind those that lead to level */
    bool is_in_tail; /* rest is a ">" that has taken a token already */
} Branch;

typedef VEC(Branch) Branches;

/* Most filters have one owner, whose slot lies in the same block, before the node. */
static FilterSlot *first_slot(FilterNode *node) {
    return (FilterSlot *)node - 1;
}

static FilterNode *node_new(Slice filter) {
    FilterSlot *block = mem_zalloc(sizeof *block + sizeof(FilterNode) + filter.len);
    FilterNode *node = (FilterNode *)(block + 1);
    node->slots.at = block;
    node->slots.cap = 1;
    node->text_len = (uint32_t)filter.len;
    if (filter.len)
        memcpy(node->text, filter.ptr, filter.len);
    return node;
}

static void node_free(FilterNode *node) {
    if (node == NULL)
        return;
    for (size_t i = 0; i < node->slots.len; i++)
        if (node->slots.at[i].owner)
            node->slots.at[i].link->node = NULL;
    if (node->slots.at != first_slot(node))
        vec_done(&node->slots);
    mem_free(first_slot(node));
}

static FilterLevel *level_new(FilterLevel *parent, Slice token) {
    FilterLevel *level = mem_zalloc(sizeof *level + token.len);
    level->parent = parent;
    level->token_len = (uint32_t)token.len;
    if (token.len)
        memcpy(level->token, token.ptr, token.len);
    return level;
}

static void levels_free(FilterLevel *root) {
    VEC(FilterLevel *) due = {0};
    Slice key;
    void *child;
    for (FilterLevel *level = root; level; level = due.len ? vec_pop(&due) : NULL) {
        for (size_t at = 0; map_next(&level->children, &at, &key, &child);)
            vec_push(&due, child);
        if (level->any)
            vec_push(&due, level->any);
        map_done(&level->children);
        node_free(level->here);
        node_free(level->rest);
        mem_free(level);
    }
    vec_done(&due);
}

static void list_done(FilterList *list) {
    if (list->arena)
        filter_lookup_free(list->lookup);
    arena_free(list->arena);
}

/* An owner that left during a visit may have freed what the list borrows. */
static bool has_owner(const FilterList *list) {
    return list->node->slots.at[0].owner != NULL;
}

void filter_index_done(FilterIndex *index) {
    Slice key;
    void *node;
    for (size_t at = 0; index->literals.len && map_next(&index->literals, &at, &key, &node);)
        node_free(node);
    map_done(&index->literals);
    levels_free(index->wildcards);
    node_free(index->everything);
    for (size_t i = 0; i < index->lists.len; i++) {
        list_done(&index->lists.at[i]);
        node_free(index->lists.at[i].node);
    }
    vec_done(&index->lists);
    vec_done(&index->dirty);
    *index = (FilterIndex){0};
}

static FilterLevel *level_below(FilterLevel *level, Slice token) {
    if (slice_equal(token, LIT("*"))) {
        if (level->any == NULL)
            level->any = level_new(level, token);
        return level->any;
    }
    FilterLevel *child = map_get(&level->children, token);
    if (child == NULL) {
        child = level_new(level, token);
        map_put(&level->children, slice_from(child->token, child->token_len), child);
    }
    return child;
}

static FilterNode *wildcard_node(FilterIndex *index, Slice filter) {
    if (index->wildcards == NULL)
        index->wildcards = level_new(NULL, (Slice){0});
    FilterLevel *level = index->wildcards;
    Slice rest = filter, token;
    bool is_rest = false;
    while (!is_rest && slice_cut(&rest, '.', &token)) {
        if (slice_equal(token, LIT(">")) && rest.ptr == NULL)
            is_rest = true;
        else
            level = level_below(level, token);
    }
    FilterNode **where = is_rest ? &level->rest : &level->here;
    if (*where == NULL) {
        *where = node_new(filter);
        (*where)->level = level;
        (*where)->is_rest = is_rest;
    }
    return *where;
}

static FilterNode *node_of(FilterIndex *index, Slice filter) {
    if (filter.len == 0 || slice_equal(filter, LIT(">"))) {
        if (index->everything == NULL)
            index->everything = node_new((Slice){0});
        return index->everything;
    }
    if (subject_has_wildcard(filter))
        return wildcard_node(index, filter);
    FilterNode *node = map_get(&index->literals, filter);
    if (node == NULL) {
        node = node_new(filter);
        map_put(&index->literals, slice_from(node->text, node->text_len), node);
    }
    return node;
}

static FilterNode *list_node(FilterIndex *index, const Slice *filters, size_t count,
                             FilterLookup *lookup) {
    FilterList list = {node_new((Slice){0}), filters, count, lookup};
    list.node->is_list = true;
    if (lookup == NULL) {
        list.arena = arena_new();
        list.filters = slice_list_copy(list.arena, filters, count);
        list.lookup = filter_lookup_new(list.filters, count);
    }
    vec_push(&index->lists, list);
    return list.node;
}

static void add_slot(FilterIndex *index, FilterNode *node, void *owner, FilterLink *link) {
    ASSERT(link->node == NULL);
    FilterSlot slot = {owner, link, 0};
    if (node->slots.at == first_slot(node) && node->slots.len == 1) {
        node->slots.at = mem_alloc(2 * sizeof slot);
        node->slots.at[0] = *first_slot(node);
        node->slots.cap = 2;
    }
    link->node = node;
    link->at = (uint32_t)node->slots.len;
    vec_push(&node->slots, slot);
    node->mark = 0;
    index->links++;
}

void filter_index_add(FilterIndex *index, Slice filter, void *owner, FilterLink *link) {
    add_slot(index, node_of(index, filter), owner, link);
}

FilterLinks *filter_index_add_list(FilterIndex *index, const Slice *filters, size_t count,
                                   FilterLookup *lookup, void *owner) {
    const bool is_whole = count >= LIST_FILTERS_MIN && index->lists.len < LISTS_MAX;
    const size_t link_count = is_whole ? 1 : count;
    FilterLinks *links = mem_zalloc(sizeof *links + link_count * sizeof *links->at);
    links->count = link_count;
    for (size_t i = 0; i < link_count; i++)
        add_slot(index,
                 is_whole ? list_node(index, filters, count, lookup) : node_of(index, filters[i]),
                 owner, &links->at[i]);
    return links;
}

/* Frees levels that hold nothing any more, upwards. */
static void level_trim(FilterIndex *index, FilterLevel *level) {
    while (level && level->children.len == 0 && !level->any && !level->here && !level->rest) {
        FilterLevel *parent = level->parent;
        if (parent == NULL)
            index->wildcards = NULL;
        else if (parent->any == level)
            parent->any = NULL;
        else
            map_remove(&parent->children, slice_from(level->token, level->token_len));
        map_done(&level->children);
        mem_free(level);
        level = parent;
    }
}

static void node_drop(FilterIndex *index, FilterNode *node) {
    if (node == index->everything) {
        index->everything = NULL;
    } else if (node->is_list) {
        size_t at = 0;
        while (index->lists.at[at].node != node)
            at++;
        list_done(&index->lists.at[at]);
        vec_remove_ordered(&index->lists, at);
    } else if (node->level == NULL) {
        map_remove(&index->literals, slice_from(node->text, node->text_len));
    } else {
        FilterLevel *level = node->level;
        *(node->is_rest ? &level->rest : &level->here) = NULL;
        level_trim(index, level);
    }
    node_free(node);
}

static void remove_slot(FilterNode *node, size_t at) {
    vec_remove_unordered(&node->slots, at);
    node->mark = 0;
    if (at < node->slots.len && node->slots.at[at].owner)
        node->slots.at[at].link->at = (uint32_t)at;
}

void filter_index_remove(FilterIndex *index, FilterLink *link) {
    FilterNode *node = link->node;
    if (node == NULL)
        return;
    ASSERT(node->slots.at[link->at].link == link);
    link->node = NULL;
    index->links--;
    if (index->visits > 0) {
        node->slots.at[link->at].owner = NULL;
        if (!node->is_dirty)
            vec_push(&index->dirty, node);
        node->is_dirty = true;
        return;
    }
    remove_slot(node, link->at);
    if (node->slots.len == 0)
        node_drop(index, node);
}

void filter_index_remove_list(FilterIndex *index, FilterLinks *links) {
    for (size_t i = 0; links && i < links->count; i++)
        filter_index_remove(index, &links->at[i]);
    mem_free(links);
}

static void clean(FilterIndex *index) {
    while (index->dirty.len > 0) {
        FilterNode *node = vec_pop(&index->dirty);
        node->is_dirty = false;
        for (size_t i = node->slots.len; i-- > 0;)
            if (node->slots.at[i].owner == NULL)
                remove_slot(node, i);
        if (node->slots.len == 0)
            node_drop(index, node);
    }
}

/* Follows the subject down one path. Where a token and "*" both lead on, it leaves "*" in later. */
static bool visit_path(Branch from, Branches *later, FilterVisit *visit, void *cookie) {
    const FilterLevel *level = from.level;
    for (Slice token; slice_cut(&from.rest, '.', &token);) {
        if (level->rest && visit(cookie, level->rest))
            return true;
        const FilterLevel *child = level->children.len ? map_get(&level->children, token) : NULL;
        if (child && level->any)
            vec_push(later, ((Branch){level->any, from.rest}));
        level = child ? child : level->any;
        if (level == NULL)
            return false;
    }
    return level->here && visit(cookie, level->here);
}

static bool visit_trie(const FilterLevel *root, Slice subject, FilterVisit *visit, void *cookie) {
    Branches later = {0};
    bool is_found = visit_path((Branch){root, subject}, &later, visit, cookie);
    while (!is_found && later.len)
        is_found = visit_path(vec_pop(&later), &later, visit, cookie);
    vec_done(&later);
    return is_found;
}

static bool visit_all(const FilterIndex *index, Slice subject, FilterVisit *visit, void *cookie) {
    if (index->everything && visit(cookie, index->everything))
        return true;
    if (index->literals.len) {
        FilterNode *node = map_get(&index->literals, subject);
        if (node && visit(cookie, node))
            return true;
    }
    return index->wildcards && visit_trie(index->wildcards, subject, visit, cookie);
}

static bool end_visit(FilterIndex *index, bool is_found) {
    if (--index->visits == 0 && index->dirty.len > 0)
        clean(index);
    return is_found;
}

bool filter_index_visit(FilterIndex *index, Slice subject, FilterVisit *visit, void *cookie) {
    index->visits++;
    bool is_found = visit_all(index, subject, visit, cookie);
    for (size_t i = 0; i < index->lists.len && !is_found; i++) {
        const FilterList *list = &index->lists.at[i];
        is_found = has_owner(list) && filter_lookup_covers(list->lookup, list->count, subject) &&
                   visit(cookie, list->node);
    }
    return end_visit(index, is_found);
}

/* Visits what overlaps a filter at one level, and leaves the levels that follow in later. */
static bool overlaps_at(Branch from, Branches *later, FilterVisit *visit, void *cookie) {
    const FilterLevel *level = from.level;
    Slice rest = from.rest, token, key;
    void *child;
    if (!slice_cut(&rest, '.', &token))
        return level->here && visit(cookie, level->here);
    if ((from.is_in_tail && level->here && visit(cookie, level->here)) ||
        (level->rest && visit(cookie, level->rest)))
        return true;
    const bool is_tail = slice_equal(token, LIT(">"));
    if (is_tail)
        rest = token;
    if (level->any)
        vec_push(later, ((Branch){level->any, rest, is_tail}));
    if (is_tail || slice_equal(token, LIT("*"))) {
        for (size_t at = 0; map_next(&level->children, &at, &key, &child);)
            vec_push(later, ((Branch){child, rest, is_tail}));
    } else if (level->children.len && (child = map_get(&level->children, token))) {
        vec_push(later, ((Branch){child, rest, is_tail}));
    }
    return false;
}

static bool overlaps_trie(const FilterLevel *root, Slice filter, FilterVisit *visit, void *cookie) {
    Branches later = {0};
    bool is_found = overlaps_at((Branch){root, filter}, &later, visit, cookie);
    while (!is_found && later.len)
        is_found = overlaps_at(vec_pop(&later), &later, visit, cookie);
    vec_done(&later);
    return is_found;
}

/* This visits all but the long lists. Without with_literals it passes over the literal filters that
 * a wildcard covers. */
static bool overlaps_all(const FilterIndex *index, Slice filter, bool with_literals,
                         FilterVisit *visit, void *cookie) {
    Slice literal;
    void *node;
    if (filter.len == 0)
        filter = LIT(">");
    if (!subject_has_wildcard(filter))
        return visit_all(index, filter, visit, cookie);
    if (index->everything && visit(cookie, index->everything))
        return true;
    for (size_t at = 0; with_literals && map_next(&index->literals, &at, &literal, &node);)
        if (subject_matches(filter, literal) && visit(cookie, node))
            return true;
    return index->wildcards && overlaps_trie(index->wildcards, filter, visit, cookie);
}

bool filter_index_visit_overlaps(FilterIndex *index, Slice filter, FilterVisit *visit,
                                 void *cookie) {
    index->visits++;
    bool is_found = overlaps_all(index, filter, true, visit, cookie);
    for (size_t i = 0; i < index->lists.len && !is_found; i++) {
        const FilterList *list = &index->lists.at[i];
        is_found = has_owner(list) && filter_lookup_overlaps(list->lookup, &filter, 1) &&
                   visit(cookie, list->node);
    }
    return end_visit(index, is_found);
}

static bool visit_covered_literals(const FilterIndex *index, const Slice *filters, size_t count,
                                   FilterVisit *visit, void *cookie) {
    FilterLookup *lookup = filter_lookup_new(filters, count);
    bool is_found = false;
    Slice literal;
    void *node;
    for (size_t at = 0; !is_found && map_next(&index->literals, &at, &literal, &node);)
        is_found = filter_lookup_covers(lookup, count, literal) && visit(cookie, node);
    filter_lookup_free(lookup);
    return is_found;
}

bool filter_index_overlaps(const FilterIndex *index, const Slice *filters, size_t count,
                           FilterVisit *counts, void *cookie) {
    size_t wildcards = 0;
    for (size_t i = 0; i < count; i++)
        wildcards += subject_has_wildcard(filters[i]);
    bool are_few = wildcards <= FILTERS_FEW || index->literals.len <= FILTERS_FEW;
    bool is_found = !are_few && visit_covered_literals(index, filters, count, counts, cookie);
    for (size_t i = 0; i < count && !is_found; i++)
        is_found = overlaps_all(index, filters[i], are_few, counts, cookie);
    for (size_t i = 0; i < index->lists.len && !is_found; i++) {
        const FilterList *list = &index->lists.at[i];
        is_found = has_owner(list) && counts(cookie, list->node) &&
                   filter_lookup_overlaps(list->lookup, filters, count);
    }
    return is_found;
}

typedef struct Gathering {
    FilterVisit *counts;
    void *cookie;
    FilterTexts *texts;
} Gathering;

static void gather(FilterTexts *texts, Slice filter) {
    vec_push(texts, filter.len ? filter : LIT(">"));
}

static bool gather_node(void *cookie, FilterNode *node) {
    const Gathering *gathering = cookie;
    if (gathering->counts(gathering->cookie, node))
        gather(gathering->texts, slice_from(node->text, node->text_len));
    return false;
}

void filter_index_gather(const FilterIndex *index, FilterVisit *counts, void *cookie,
                         FilterTexts *out) {
    (void)overlaps_all(index, LIT(">"), true, gather_node, &(Gathering){counts, cookie, out});
    for (size_t i = 0; i < index->lists.len; i++) {
        const FilterList *list = &index->lists.at[i];
        if (!has_owner(list) || !counts(cookie, list->node))
            continue;
        for (size_t k = 0; k < list->count; k++)
            gather(out, list->filters[k]);
    }
}
