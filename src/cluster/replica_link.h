/* ReplicaLink: carries the messages of replicated groups, with their records as they lie in the
 * log. A group uses the lane that lives on its home here, if there is one. To a server that is
 * far it uses the Raft lanes. */
#pragma once

#include "cluster/cluster.h"
#include "cluster/peer_heartbeats.h"
#include "journal/raft/replica.h"

typedef struct ReplicaLink ReplicaLink;

/* Set-up, on each working worker, after cluster_new. */
ReplicaLink *replica_link_new(Cluster *cluster, Worker *home,
                              const PeerHeartbeats *peer_heartbeats);
/* Then once, with those of all working workers in their order. */
void replica_link_join(ReplicaLink *const *all, unsigned count);
void replica_link_free(ReplicaLink *replicas); /* NULL-safe */
/* For journal_set_wire; lives as long as replicas. */
const ReplicaWire *replica_link_wire(const ReplicaLink *replicas);
