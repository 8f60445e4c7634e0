/* FarCalls: requests of JetStream that one server of the cluster passes on to another, on the lane
 * of their account. */
#pragma once

#include "cluster/cluster.h"
#include "cluster/pulses.h"
#include "io/atomic_count.h"
#include "jetstream/call/far_request.h"

typedef struct FarCalls FarCalls;

/* Set-up, on each worker, the main one too, after cluster_new. named: see cluster_named_count; the
 * same for all, kept up to date here. */
FarCalls *far_calls_new(Cluster *cluster, Worker *home, AtomicCount *named, Pulses *pulses);
void far_calls_free(FarCalls *calls); /* NULL-safe */
/* For pulses_new. */
void far_calls_send_pulse(PeerLink *link);
/* For JetStream.far_ops; lives as long as calls. */
const FarOps *far_calls_ops(const FarCalls *calls);
