/* The server's counters, added up over all workers for /varz, /statsz and /metrics. */
#pragma once

#include "bus/bus.h"
#include "cluster/cluster.h"
#include "front/client/clients.h"
#include "leafnode/leafnodes.h"
#include "monitor/monitor.h"

typedef struct ServerStats {
    ClientsStats clients;
    LeafStats leafs;
    ClusterStats routes, gateways;
    BusStats bus;
    uint64_t dropped_responses;
    JetStreamUsage usage;
} ServerStats;
/* Adds the counters of one worker, on that worker. The main worker has no bus. */
void server_stats_add(ServerStats *sum, Worker *here);

/* Messages of clients, leafnodes, routes and gateways together. */
typedef struct ServerFlow {
    uint64_t in_msgs, in_bytes, out_msgs, out_bytes;
} ServerFlow;
ServerFlow server_stats_flow(const ServerStats *sum);
uint64_t server_stats_slow(const ServerStats *sum);
uint64_t server_stats_stale(const ServerStats *sum);
