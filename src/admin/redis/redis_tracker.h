/* Tracker: a connection on which Redis reports the names of keys that change, in any database. It
 * needs neither replication nor a change of the server's configuration. Functions return false when
 * the link has failed: changes may then be missing. */
#pragma once

#include "admin/redis/redis_source.h"

typedef struct Tracker {
    RedisLink link;
    OnKey *on_key;
    void (*on_flush)(void *cookie); /* any key may have changed */
    void *cookie;
    uint64_t synced_ns;
} Tracker;

/* Reports the keys that begin with prefix. */
bool tracker_open(Tracker *tracker, Slice prefix);
/* Passes on what has arrived. Now and then it does as tracker_sync, to notice a dead link. */
bool tracker_drain(Tracker *tracker);
/* Passes on every change that Redis has acknowledged so far. */
bool tracker_sync(Tracker *tracker);
