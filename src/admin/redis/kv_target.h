/* Target: the key-value bucket that Redis is copied to. Each value that the copy writes has the
 * header HW-Copied-From, HW-Copied-Id if Redis tells its replication ID, and HW-Copied-Last-Id if
 * it is a large stream. Its other headers are those of the Redis port (redis/key_message.h).
 *
 * A bucket's TTL also limits the TTL of each key. So a value that is to last longer is exempted
 * with "Nats-TTL: never", and a lease ends it if it has an expiry. */
#pragma once

#include "admin/admin_connect.h"
#include "admin/redis/batch.h"

typedef enum Outcome {
    OUTCOME_DONE,
    OUTCOME_AGAIN, /* a server or a leader is away; the side has the reason */
    OUTCOME_FAILED,
} Outcome;

enum { CODE_TOO_MANY_REQUESTS = 10167 };

typedef struct Target {
    Admin admin;
    const char *bucket;
    const char *origin; /* "host:port/database" or "name/database" */
    json_int_t ttl_ns;  /* what the bucket's TTL is still to become; 0: it stays */
    /* Set by target_open. */
    size_t key_bytes_max, value_bytes_max;
    json_int_t history, marker_ttl_ns, max_age_ns;
    json_int_t replicas; /* before: of a new bucket; 0: one for each server, three at most */
    bool is_new, allows_key_ttl;
    natsInbox *inbox;
    natsSubscription *replies;
    uint64_t last_request;
    Buf subject, reply;
    Buf refusal; /* Unless it is empty, it says why this user gets no answers from HW.REDIS. */
} Target;

/* It sets ttl_ns on the bucket only if no value would expire earlier by that. */
bool target_open(Target *target, bool may_change);
void target_close(Target *target);
/* Reads the bucket's configuration again. */
Outcome target_refresh(Target *target);
/* Sets ttl_ns on the bucket. No value that is to stay may be cut short by it. */
Outcome target_apply_ttl(Target *target);
/* Whether values can be exempted from the bucket's TTL. */
bool target_can_exempt(const Target *target);
/* Whether the item would need a longer lease than there is, and is written without one. */
bool target_drops_expiry(const Target *target, const Item *item);

/* This describes a request that has failed so. */
Outcome target_outcome_of(Target *target, natsStatus status);

/* Sets target, revision, copied_from and copied_id of each item. It sees all acknowledged writes.
 */
Outcome target_read(Target *target, Batch *batch);
/* Carries out each item's action, on the condition that the key still has that revision. If not,
 * its source becomes KEY_CHANGING. */
Outcome target_write(Target *target, Batch *batch);
/* The next page of keys that have a value, in the batch's kv_key. after: empty at first, and after
 * the last page. */
Outcome target_list(Target *target, Buf *after, Batch *out_batch);
