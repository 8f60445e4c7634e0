/* Fetches the settings of a bucket that object_is_permitted goes by. They come from the bucket's
 * leader for each request, so a change holds from the next request on. */
#pragma once

#include "object/bucket/rules_call.h"

/* The user's own rights are not enough, and access lacks the rules of its bucket. */
bool object_needs_rules(const ObjectAccess *access, ObjectRight right, Slice name);

/* Embedded in its owner, who sets done, and cancels wait to end it early. */
typedef struct RulesFetch RulesFetch;
struct RulesFetch {
    /* With OBJECT_OK, access.rules is the result. A missing bucket has rules that allow nothing, so
     * a user without rights does not learn which buckets exist. */
    void (*done)(RulesFetch *fetch, ObjectResult result);
    RulesWait wait;
    ObjectAccess access;
    ObjectRight right;
    Arena *arena;
};

/* Copies access. The rules will lie in arena. */
void object_fetch_rules(RulesFetch *fetch, const ObjectAccess *access, ObjectRight right,
                        Arena *arena);
