/* Target: the key-value bucket that Redis is copied to. Each value that the copy writes has the
 * header HW-Copied-From, HW-Copied-Id if Redis tells its replication ID, and HW-Copied-Expiry if it
 * expires. */
#pragma once

#include "move/redis/batch.h"
#include "move/side.h"

typedef enum Outcome {
    OUTCOME_DONE,
    OUTCOME_AGAIN, /* a server or a leader is away; the side has the reason */
    OUTCOME_FAILED,
} Outcome;

typedef struct Target {
    Side side;
    const char *bucket;
    const char *origin; /* "host:port/database" or "name/database" */
    /* Set by target_open. */
    size_t key_bytes_max, value_bytes_max;
    json_int_t history, marker_ttl_ns, max_age_ns;
    json_int_t replicas; /* before: of a new bucket; 0: one for each server, three at most */
    bool is_new;
    natsInbox *inbox;
    natsSubscription *replies;
    uint64_t last_request;
    Buf subject, reply;
} Target;

bool target_open(Target *target, bool may_create);
void target_close(Target *target);

/* Sets target, revision, copied_from and copied_id of each item. It sees all acknowledged writes.
 */
Outcome target_read(Target *target, Batch *batch);
/* Carries out each item's action, on the condition that the key still has that revision. If not,
 * its source becomes KEY_CHANGING. */
Outcome target_write(Target *target, Batch *batch);
/* The next page of keys that have a value, in the batch's kv_key. after: empty at first, and after
 * the last page. */
Outcome target_list(Target *target, Buf *after, Batch *out_batch);
