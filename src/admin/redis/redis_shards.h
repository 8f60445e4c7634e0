/* Shards: the servers that together have all keys. That is one Redis, or each primary of a Redis
 * Cluster. After a function has returned false, call shards_disconnect.
 *
 * A cluster is read only while no slot moves, because a scan misses a key that moves to a primary
 * which it has passed. So shards_check fails after any migration or failover since the connect. A
 * key that has moved never looks deleted meanwhile: its old primary answers ASK or MOVED. */
#pragma once

#include "admin/redis/redis_slots.h"
#include "admin/redis/redis_tracker.h"

typedef struct Shard {
    Source source;
    Tracker tracker;
    uint64_t epoch; /* of a cluster's primary, at the connect */
} Shard;

typedef struct Shards {
    Shard given; /* at the user's address */
    Shard *at;   /* &given, or the primaries in the order of the map */
    size_t count;
    SlotMap *map;     /* NULL: no cluster */
    size_t next_node; /* to ask for the map; behind the last comes the given address */
    bool is_connected, is_tracking;
    /* Rises whenever the data may have been replaced: with a new connection or replication ID. */
    uint64_t generation;
    uint64_t evicted; /* keys that Redis has evicted while it was being read */
    uint64_t checked_ns;
    Batch part; /* the keys of a batch that one shard has */
} Shards;

/* Zeroed at the start. The scan has ended when shard is the number of shards. */
typedef struct ScanPosition {
    size_t shard;
    uint64_t cursor;
} ScanPosition;

bool shards_connect(Shards *shards);
/* Returns whether a new attempt may succeed. */
bool shards_disconnect(Shards *shards);
void shards_close(Shards *shards);
/* As source_check and source_await_primary, for all. */
bool shards_check(Shards *shards);
bool shards_await_primary(Shards *shards);

size_t shards_index_of(const Shards *shards, Slice key);
/* Whether one of them has that ID, or had it before the last failover. */
bool shards_have_id(const Shards *shards, ReplicationId id);
/* Whether "host:port" is a node of the cluster. */
bool shards_have_node(const Shards *shards, Slice address);

/* As source_count_keys, source_scan, source_find_absent and reading_run. */
bool shards_count_keys(Shards *shards, uint64_t *out_count);
bool shards_scan(Shards *shards, Slice pattern, ScanPosition *position, OnKey *on_key,
                 void *cookie);
bool shards_find_absent(Shards *shards, Batch *batch);
bool shards_read(Shards *shards, Batch *batch, size_t value_bytes_max);

/* Opens a tracker with those callbacks on each. If one refuses, that is no failure: is_tracking
 * stays false, and the error has the reason. */
bool shards_track(Shards *shards, const Tracker *callbacks, Slice prefix);
/* Until a tracker has input or a signal comes, for a second at most. */
void shards_wait(Shards *shards);
/* take: tracker_drain or tracker_sync. */
bool shards_take_changes(Shards *shards, bool (*take)(Tracker *tracker));
