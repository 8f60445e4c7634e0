/* PatternSet: subjects with or without wildcards, asked whether one more goes with them. A tree of
 * tokens: what lies on other branches is not looked at, so that checking a list is linear unless
 * many of its patterns begin with wildcards. */
#pragma once

#include "base/arena.h"
#include "base/map.h"
#include "base/slice.h"

typedef struct PatternNode PatternNode;

typedef struct PatternSet {
    Arena *arena;
    PatternNode *root;
    Map branches; /* of all nodes: node and token -> PatternNode */
} PatternSet;

typedef enum PatternRelation {
    PATTERN_OVERLAPS, /* a subject matches both */
    PATTERN_COVERED,  /* one of the set covers it */
    PATTERN_COVERS,   /* it covers one of the set */
} PatternRelation;

/* Nodes lie in arena, tokens stay the caller's. */
void pattern_set_init(PatternSet *set, Arena *arena);
void pattern_set_done(PatternSet *set);

/* pattern is valid. */
void pattern_set_add(PatternSet *set, Slice pattern);
bool pattern_set_has(const PatternSet *set, Slice pattern, PatternRelation relation);

/* Whether two of the patterns overlap; with may_cross, whether one covers another. Empty ones count
 * for nothing. Linear, unless many have a wildcard where many other wildcard patterns differ. */
bool patterns_clash(const Slice *patterns, size_t count, bool may_cross, Arena *arena);
