#include "jetstream/config/pattern_set.h"

#include <string.h>

#include "base/vec.h"
#include "proto/subject.h"

struct PatternNode {
    PatternNode *branches, *next; /* next: beside it */
    PatternNode *any;             /* the branch "*" */
    bool is_end;                  /* a pattern ends here */
    bool has_rest;                /* one goes on with ">" */
    char key[];                   /* the address of the node above, and the token */
};

static Slice make_key(const PatternNode *above, Slice token, char *to) {
    memcpy(to, &above, sizeof above);
    if (token.len)
        memcpy(to + sizeof above, token.ptr, token.len);
    return slice_from(to, sizeof above + token.len);
}

void pattern_set_init(PatternSet *set, Arena *arena) {
    *set = (PatternSet){.arena = arena, .root = arena_zalloc(arena, sizeof(PatternNode))};
}

void pattern_set_done(PatternSet *set) {
    map_done(&set->branches);
}

static PatternNode *branch_of(const PatternSet *set, const PatternNode *above, Slice token) {
    char *key = arena_alloc(set->arena, sizeof above + token.len);

    return map_get(&set->branches, make_key(above, token, key));
}

static PatternNode *add_branch(PatternSet *set, PatternNode *above, Slice token) {
    PatternNode *node = branch_of(set, above, token);

    if (node)
        return node;
    node = arena_zalloc(set->arena, sizeof *node + sizeof above + token.len);
    node->next = above->branches;
    above->branches = node;
    if (slice_equal(token, LIT("*")))
        above->any = node;
    (void)map_put(&set->branches, make_key(above, token, node->key), node);
    return node;
}

void pattern_set_add(PatternSet *set, Slice pattern) {
    PatternNode *node = set->root;
    Slice token;

    while (slice_cut(&pattern, '.', &token)) {
        if (slice_equal(token, LIT(">"))) {
            node->has_rest = true;
            return;
        }
        node = add_branch(set, node, token);
    }
    node->is_end = true;
}

/* A node that the pattern has reached, and what is left of it. */
typedef struct Reached {
    const PatternNode *node;
    Slice rest; /* ptr NULL: nothing */
} Reached;

typedef VEC(Reached) Way;

/* True: found. Else the nodes behind it are on the way. */
static bool step(const PatternSet *set, Reached from, PatternRelation relation, Way *way) {
    const PatternNode *node = from.node;
    Slice token;

    if (!slice_cut(&from.rest, '.', &token))
        return node->is_end;
    bool is_rest = slice_equal(token, LIT(">"));
    if (node->has_rest && (is_rest || relation != PATTERN_COVERS))
        return true;
    if (is_rest)
        return relation != PATTERN_COVERED && node->branches;
    if (slice_equal(token, LIT("*")) && relation != PATTERN_COVERED) {
        for (const PatternNode *below = node->branches; below; below = below->next)
            vec_push(way, ((Reached){below, from.rest}));
        return false;
    }
    const PatternNode *same = branch_of(set, node, token);
    if (same)
        vec_push(way, ((Reached){same, from.rest}));
    if (node->any && node->any != same && relation != PATTERN_COVERS)
        vec_push(way, ((Reached){node->any, from.rest}));
    return false;
}

bool pattern_set_has(const PatternSet *set, Slice pattern, PatternRelation relation) {
    Way way = {0};
    bool is_found = false;

    vec_push(&way, ((Reached){set->root, pattern}));
    while (way.len && !is_found) {
        Reached from = way.at[--way.len];
        is_found = step(set, from, relation, &way);
    }
    vec_done(&way);
    return is_found;
}

static bool add_wildcards(PatternSet *set, const Slice *patterns, size_t count, bool may_cross) {
    for (size_t i = 0; i < count; i++) {
        if (!subject_has_wildcard(patterns[i]))
            continue;
        if (may_cross ? pattern_set_has(set, patterns[i], PATTERN_COVERED) ||
                            pattern_set_has(set, patterns[i], PATTERN_COVERS)
                      : pattern_set_has(set, patterns[i], PATTERN_OVERLAPS))
            return false;
        pattern_set_add(set, patterns[i]);
    }
    return true;
}

/* The wildcards come first: a literal finds those that cover it without a search, but a wildcard
 * would look at many literals. */
bool patterns_clash(const Slice *patterns, size_t count, bool may_cross, Arena *arena) {
    PatternSet wildcards;
    Map literals = {0};

    if (count < 2)
        return false;
    pattern_set_init(&wildcards, arena);
    bool is_found = !add_wildcards(&wildcards, patterns, count, may_cross);
    bool has_wildcards = wildcards.root->branches || wildcards.root->has_rest;
    for (size_t i = 0; i < count && !is_found; i++)
        if (patterns[i].len && !subject_has_wildcard(patterns[i]))
            is_found = map_put(&literals, patterns[i], &literals) ||
                       (has_wildcards && pattern_set_has(&wildcards, patterns[i], PATTERN_COVERED));
    map_done(&literals);
    pattern_set_done(&wildcards);
    return is_found;
}
