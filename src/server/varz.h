/* /varz: the server's own stats and settings. */
#pragma once

#include <stdint.h>

#include "bus/bus.h"
#include "cluster/cluster.h"
#include "front/client/client_options.h"
#include "front/client/clients.h"
#include "leafnode/leafnodes.h"
#include "monitor/metrics.h"
#include "server/account_directory.h"
#include "server/config/options.h"
#include "server/ocsp_peers.h"

typedef struct VarzFacts { /* owned by the server; immutable but for what a reload replaces on the
                              main worker */
    const MonitorFacts *monitor;
    const Options *options;       /* the newest */
    const ClientOptions *clients; /* as in use: what INFO says */
    const Pages *pages;
    const OcspPeers *ocsp_peers;
    const AccountDirectory *directory;
    int64_t start_ns;                                  /* wall */
    uint16_t port, http_port, leaf_port, cluster_port; /* as bound */
} VarzFacts;

/* facts must live on. */
void varz_add_page(Pages *pages, const VarzFacts *facts);
/* ,"tags":[...],"metadata":{...},"feature_flags":{...}: the first two when there are any. */
void varz_write_labels(Buf *out, const Options *options);
/* What /varz and /metrics add up over all workers. */
typedef struct ServerStats {
    ClientsStats clients;
    LeafStats leafs;
    ClusterStats routes;
    BusStats bus;
    JetStreamUsage usage;
} ServerStats;
/* On here; of the main worker, only its clients count. */
void server_stats_add(ServerStats *sum, Worker *here);

/* Messages of clients, leafnodes and routes together. */
typedef struct ServerFlow {
    uint64_t in_msgs, in_bytes, out_msgs, out_bytes;
} ServerFlow;
ServerFlow server_stats_flow(const ServerStats *sum);
uint64_t server_stats_slow(const ServerStats *sum);
uint64_t server_stats_stale(const ServerStats *sum);

/* The same stats for /metrics, and those of accounts (varz_metrics.c). */
MetricsPart varz_metrics(const VarzFacts *facts);
/* /statsz: the short form that the system account asks for. */
void statsz_add_page(Pages *pages, const VarzFacts *facts);
