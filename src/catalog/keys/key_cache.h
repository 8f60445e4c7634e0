/* KeyCache: one worker's copy of the stored keys, and how current that is known to be.
 *
 * A worker confirms its copy by a linearizable read of the catalog. It accepts a key for
 * KEY_LEASE_NS after it began such a read, so a revocation holds after that time even on a server
 * that is cut off. It calls a key absent only after a read that began later than the request. Reads
 * are made on demand: a cluster that uses no stored keys makes none.
 *
 * With keys_without_quorum, a worker whose read takes longer than half a second goes on with the
 * keys that it has. */
#pragma once

#include "catalog/keys/stored_key.h"
#include "stream/call/jetstream_root.h"

#define KEY_LEASE_NS ((uint64_t)5 * NS_PER_S)

typedef struct KeyCache KeyCache;

typedef enum KeyState {
    KEY_STATE_VALID,
    KEY_STATE_EXPIRED,
    KEY_STATE_ABSENT,
    KEY_STATE_UNCONFIRMED, /* ask again after key_cache_await */
} KeyState;

KeyCache *key_cache_new(JetStream *js);
/* Ends all waits with WAIT_ABANDONED. */
void key_cache_free(KeyCache *cache);

/* since_ns: clock_mono_ns when the request arrived. Renews the lease in the background. */
KeyState key_cache_check(KeyCache *cache, Slice id, uint64_t since_ns);
/* Without regard to the lease. Borrowed for the turn; NULL: none. */
const StoredKey *key_cache_find(const KeyCache *cache, Slice id);
/* Whether any key has that bucket as a Redis database, without regard to the lease. O(keys). */
bool key_cache_has_database(const KeyCache *cache, Slice bucket);
/* Ends wait in a later turn, when the copy has all changes that were committed before this call; or
 * after four seconds with WAIT_TIMED_OUT. */
void key_cache_confirm(KeyCache *cache, Wait *wait);
/* This works like key_cache_confirm, but it ends as soon as key_cache_check can tell the state of
 * that key. */
void key_cache_await(KeyCache *cache, Slice id, Wait *wait);
/* False: the lease has run out, so connections with stored keys must close. Renews the lease. */
bool key_cache_keeps_connections(KeyCache *cache);
/* Ends wait when any key is changed or removed. */
void key_cache_watch(KeyCache *cache, Wait *wait);

/* ---- how keys are used, for the findings ---- */

typedef struct KeyUse {
    int64_t last_ns;            /* wall; it is kept only while the key has an expiry */
    int64_t old_secret_ends_ns; /* wall; not 0: an old secret that ends then is in use */
    uint64_t refusals;          /* of this server, since the last two minutes without one */
} KeyUse;

/* A connection is open with that key. key_cache_check notes a use too. */
void key_cache_note_use(KeyCache *cache, const StoredKey *key);
/* A client has used that old secret of the key, which counts as in use for lasts_ns. */
void key_cache_note_old_secret(KeyCache *cache, const StoredKey *key, const OldSecret *secret,
                               uint64_t lasts_ns);
/* A client has named that key, and does not know its secret. The first worker counts for all. */
void key_cache_note_refusal(KeyCache *cache, const StoredKey *key);
/* The keys of which this worker has noted something since the start. now_ns is wall time. */
void key_cache_each_used(const KeyCache *cache,
                         void (*each)(void *cookie, const StoredKey *key, const KeyUse *use,
                                      int64_t now_ns),
                         void *cookie);

/* ---- for the catalog, with the cache of its worker ---- */

/* Changes the copies of all workers. key NULL: the id is removed. */
void key_cache_broadcast(KeyCache *first, Slice id, const StoredKey *key);
/* Each second, in a cluster: repeats the reads that the meta group could not take. */
void key_cache_tick(KeyCache *first);
/* The member of that number has said whether it has keys_without_quorum. */
void key_cache_note_server(KeyCache *first, uint32_t server, bool keys_without_quorum);
/* It has said that it refuses all keys after its lease, and no server has said otherwise of itself:
 * a change of the setting may have reached that member since. */
bool key_cache_lease_holds(const KeyCache *first, uint32_t server);
/* A key is created while the member with that replica of the meta group is lost. */
void key_cache_note_missed(KeyCache *first, uint64_t replica, int64_t created_ns);
/* True only if that member cannot know a key of that time. A restart may forget it. */
bool key_cache_has_missed(const KeyCache *first, uint64_t replica, int64_t created_ns);
