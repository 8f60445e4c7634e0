/* GatewayServers: the servers of other clusters as monitoring shows them, each with the sum of its
 * lanes. Zero-initialised is empty. */
#pragma once

#include "base/arena.h"
#include "base/vec.h"
#include "cluster/cluster.h"

typedef struct GatewayServers {
    /* Id, address and TLS are those of one lane; rtt_ns is the shortest. */
    VEC(LinkInfo) all;
    VEC(unsigned) lanes; /* private: how many each has */
    Arena *arena;        /* private */
} GatewayServers;

/* Adds the lanes of one worker, on that worker. */
void gateway_servers_add(GatewayServers *servers, const Worker *here);
/* After the last worker: drops the servers that lack a lane, and sorts by cluster and name. */
void gateway_servers_finish(GatewayServers *servers);
/* The sum of the servers from *at on that are in one cluster, with the identity of the first.
 * Moves *at past them. */
LinkInfo gateway_servers_next_cluster(const GatewayServers *servers, size_t *at);
void gateway_servers_done(GatewayServers *servers);
