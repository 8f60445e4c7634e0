/* Pattern: what KEYS or a MATCH asks for. Matching can take the product of two lengths that a
 * client chooses, so its steps are counted. A pattern that needs too many fails the unit. */
#pragma once

#include "redis/unit.h"

typedef struct Pattern {
    Slice text;
    size_t steps_left;
} Pattern;

Pattern pattern_of(Slice text);
/* This counts its work, so it may wait for the next turn. */
bool pattern_matches(Unit *unit, Pattern *pattern, Slice name);
