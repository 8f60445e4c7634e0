/* Members: the result of a union, intersection or difference on its way into a reply. It is in
 * memory, so the unit fails if it becomes too large. Zeroed, it is empty. */
#pragma once

#include "base/map.h"
#include "base/vec.h"
#include "redis/commands/elements.h"

typedef struct Member {
    Slice name;
    double score;
} Member;

typedef struct Members {
    VEC(Member *) all;
    Map by_name;
    Arena *arena;
    size_t bytes;
} Members;

void members_done(Members *members);
/* NULL means that there is none. The caller may change the score. */
Member *members_get(const Members *members, Slice name);
/* The name is new, and is copied. */
void members_put(Unit *unit, Members *members, Slice name, double score);

void members_reply_set(Unit *unit, const Members *members);
/* The order is that of a sorted set. Only members_done may follow. */
void members_reply_sorted(Unit *unit, Members *members, Shown shown);
