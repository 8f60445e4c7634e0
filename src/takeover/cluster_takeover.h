/* ClusterTakeover: the stores of a stopped nats-server cluster become the streams of one cluster.
 *
 * 1. Each member starts with an empty store, and the cluster bootstraps as any other.
 * 2. The members fetch each other's inventories, until all former members have answered.
 * 3. Each restores its share of the plan (takeover_plan.h), and the meta leader adds the replicas.
 * 4. When all have done so, each marks its store as taken over, and serves.
 *
 * A partial takeover leaves placeholders for the streams of missing servers. When those come late,
 * they go through steps 2 to 4 among themselves (cluster_takeover_late.c).
 *
 * Only the mark and the catalog are stored. Until the mark a restart begins at step 2, and skips
 * the streams that exist. Every server of a cluster has a ClusterTakeover, as the others must learn
 * that it has no such store, or that the takeover is over. On the catalog's worker. */
#pragma once

#include "takeover/takeover.h"

typedef struct ClusterTakeover ClusterTakeover;

/* For a server that has nothing to take over, or with is_finished no longer. */
ClusterTakeover *cluster_takeover_new(bool is_finished);
/* Takes what *source holds, and copies its options with their keys. inventory: inventory_take. */
ClusterTakeover *cluster_takeover_new_member(Takeover *source, Slice inventory);

/* Asks the resolver for an account; the call is repeated until the account is there. */
typedef void WantAccount(void *cookie, Worker *here, Slice account);
/* Set-up, after jetstream_open. js is the first worker's. want_account may be NULL. */
void cluster_takeover_start(ClusterTakeover *takeover, JetStream *js, WantAccount *want_account,
                            void *cookie);
/* After jetstream_close, and before the workers are freed. NULL-safe. */
void cluster_takeover_free(ClusterTakeover *takeover);
