/* RemoteCalls: requests of JetStream that one server of the cluster passes on to another, on the
 * lane of their account. */
#pragma once

#include "cluster/cluster.h"
#include "cluster/peer_heartbeats.h"
#include "io/atomic_count.h"
#include "stream/call/cluster_clock.h"
#include "stream/call/remote_request.h"

typedef struct RemoteCalls RemoteCalls;

/* What the catalog's worker and the main worker know of each other. */
typedef struct RemoteShared {
    AtomicCount named, may_have_peers;  /* cluster_named_count, cluster_may_have_peers */
    AtomicCount id, is_new, store_fate; /* JetStreamIdentity */
    void (*on_tell)(void *cookie);      /* on the main worker; may be NULL */
    void *cookie;
} RemoteShared;

/* Set-up, on each worker, the main one too, after cluster_new. shared is the same for all. */
RemoteCalls *remote_calls_new(Cluster *cluster, Worker *home, RemoteShared *shared,
                              PeerHeartbeats *peer_heartbeats, ClusterClock *clock);
void remote_calls_free(RemoteCalls *calls); /* NULL-safe */
/* On a server with a gateway, in set-up and later on the home of calls: copies the names for
 * RemoteOps.other_clusters. */
void remote_calls_set_other_clusters(RemoteCalls *calls, const Slice *names, size_t count);
/* For peer_heartbeats_new. */
void remote_calls_send_peer_heartbeat(PeerLink *link, bool asks_time);
/* For JetStream.remote_ops; lives as long as calls. */
const RemoteOps *remote_calls_ops(const RemoteCalls *calls);

/* For catalog_on_dial_failed. */
void remote_calls_note_failed_dial(Worker *main, Slice server, bool is_refused);
