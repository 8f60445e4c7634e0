/* SlotMap: which primary of a Redis Cluster has which keys, as one node sees it. */
#pragma once

#include "admin/redis/redis_url.h"
#include "base/buf.h"
#include "base/vec.h"

enum {
    REDIS_SLOTS = 16384,
    /* A larger cluster is refused: each primary takes two descriptors, and OpenSSL uses select. */
    REDIS_PRIMARIES_MAX = 400,
    REDIS_NODES_MAX = 4000,
};

typedef struct RedisNode {
    char id[41];
    RedisAddress address;
    uint64_t epoch; /* rises when it takes slots over */
    bool is_myself, has_failed;
} RedisNode;

typedef struct SlotMap {
    VEC(RedisNode) nodes; /* first those that have slots, in the order of their lowest slot */
    size_t primaries;     /* the number of those */
    uint16_t owners[REDIS_SLOTS]; /* indexes of nodes */
} SlotMap;

/* text: the answer to CLUSTER NODES from the node at `asked`. NULL, with the reason added to why,
 * unless each slot has one working primary and none is migrating. */
SlotMap *slot_map_parse(Slice text, const RedisUrl *asked, Buf *why);
void slot_map_free(SlotMap *map);
/* Whether each slot has the same primary in both. */
bool slot_map_equal(const SlotMap *a, const SlotMap *b);

unsigned redis_key_slot(Slice key);
