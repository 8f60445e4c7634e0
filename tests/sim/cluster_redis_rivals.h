/* The NATS clients that use the keys of cluster_redis_keys.h beside the Redis clients: puts,
 * compare-and-swaps, deletes, linearizable reads, purges and transactions. */
#pragma once

#include "cluster_world.h"

/* A transaction may also put a key of its own there. */
#define SIDE_BUCKET "s"
#define SIDE_STREAM "KV_" SIDE_BUCKET

/* Server via is running. This sends any request, unless too many are open. */
void rivals_use(unsigned via, bool may_flush);
/* False means that it is no answer to a request of these. */
bool rivals_on_message(const Message *message);
/* In a settled cluster, each server's plain gets count as linearizable. */
void rivals_audit_replicas(void);
/* A transaction has taken effect in the database if and only if the side bucket has its key. */
void rivals_audit_transactions(void);
/* Later answers to the requests so far are ignored. This comes before keys_forget. */
void rivals_forget(void);
