/* The large collections of the target, which only the bucket's leader can read and build. It gets
 * Redis commands through HW.REDIS.
 *
 * Where the bucket refuses a collection, these functions make the item's source KEY_SKIPPED. */
#pragma once

#include "admin/redis/kv_target.h"

/* The keys that are being filled begin so. */
#define TEMPORARY_PREFIX "holdwater:copy-redis:"

/* This reads the item's collection from the bucket, and sets has_same_elements. */
Outcome target_compare_elements(Target *target, Item *item, Arena *arena);

/* Filling: a collection is built under a temporary key, which expires if the copy dies. */
typedef struct Filling {
    Target *target;
    Item *item;
    Arena *arena;
    Buf key;
    Buf commands,
        arguments; /* They are not sent yet. The arguments are those of one more command. */
    size_t element_count, argument_count;
    EntryId last_id;
    bool has_key;
} Filling;

void filling_init(Filling *filling, Target *target, Item *item, Arena *arena);
/* The page is as walk_take returns it. */
Outcome filling_add(Filling *filling, const redisReply *page);
/* This checks the length, and gives the collection the item's key and expiry in one step. */
Outcome filling_commit(Filling *filling);
/* This deletes the temporary key, if it is still there. */
void filling_done(Filling *filling);
