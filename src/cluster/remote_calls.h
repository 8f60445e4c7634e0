/* RemoteCalls: requests of JetStream that one server of the cluster passes on to another, on the
 * lane of their account. */
#pragma once

#include "cluster/cluster.h"
#include "cluster/pulses.h"
#include "io/atomic_count.h"
#include "jetstream/call/cluster_clock.h"
#include "jetstream/call/remote_request.h"

typedef struct RemoteCalls RemoteCalls;

/* Set-up, on each worker, the main one too, after cluster_new. named: see cluster_named_count; the
 * same for all, kept up to date here. */
RemoteCalls *remote_calls_new(Cluster *cluster, Worker *home, AtomicCount *named, Pulses *pulses,
                              ClusterClock *clock);
void remote_calls_free(RemoteCalls *calls); /* NULL-safe */
/* For pulses_new. */
void remote_calls_send_pulse(PeerLink *link);
/* For JetStream.remote_ops; lives as long as calls. */
const RemoteOps *remote_calls_ops(const RemoteCalls *calls);
