/* Batch: keys that are read from both sides and compared together. */
#pragma once

#include "admin/redis/collection_walk.h"

enum { BATCH_KEYS_MAX = 500 };

typedef enum Presence {
    KEY_ABSENT,
    KEY_PRESENT,
    KEY_SKIPPED,  /* Redis has it, but it cannot be copied */
    KEY_CHANGING, /* it changed while it was read or written, and needs another turn */
} Presence;

/* A key on one side. */
typedef struct Held {
    Presence presence;
    Slice value;
    Slice type, tree;   /* These are the headers HW-Type and HW-Tree. A string has neither. */
    int64_t expires_ms; /* Unix time by the clock of Redis; 0: never */
} Held;

/* The first digits of Redis's replication ID; empty: unknown. A primary and its replicas share it,
 * and a restart of the primary or a failover changes it. */
typedef struct ReplicationId {
    char text[11];
} ReplicationId;

static inline ReplicationId replication_id_from(Slice text) {
    ReplicationId id = {0};
    if (text.len >= sizeof id.text - 1)
        memcpy(id.text, text.ptr, sizeof id.text - 1);
    return id;
}

static inline bool replication_id_matches(ReplicationId a, ReplicationId b) {
    return a.text[0] && memcmp(a.text, b.text, sizeof a.text) == 0;
}

typedef enum Action { ACTION_NONE, ACTION_PUT, ACTION_DELETE } Action;

typedef struct Item {
    Slice key, kv_key;
    Held source, target;
    int64_t read_ms; /* when Redis was read, by its clock */
    ReplicationId source_id;
    bool has_exact_expiry; /* Redis has told the time itself, and not only what is left of it. */
    CollectionType type;   /* It counts if the source has a type. */
    bool has_no_order;     /* Redis keeps the fields of this hash in an order that may change */
    bool has_groups;       /* The stream has consumer groups. */
    /* A large collection is read and written by pages. Its summary takes the place of its value. */
    bool is_large, has_same_elements;
    Summary summary;
    EntryId copied_last_id;
    bool is_cut_short; /* the bucket's TTL would end the target before its own expiry */
    Slice skip_reason;
    uint64_t revision; /* of the value or marker in the bucket; 0: none */
    Slice copied_from; /* the source of that value; empty: no copy has written it */
    ReplicationId copied_id;
    Action action;
} Item;

static inline void item_skip(Item *item, Slice reason) {
    item->source.presence = KEY_SKIPPED;
    item->skip_reason = reason;
}

typedef struct Batch {
    Arena *arena;
    Item items[BATCH_KEYS_MAX];
    size_t len;
} Batch;
