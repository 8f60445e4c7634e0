/* Lookup: resolves the host of another server without blocking the main worker. */
#pragma once

#include "cluster/cluster_private.h"

typedef struct Lookup Lookup;
struct Lookup {
    OffloadJob job; /* first */
    Cluster *main;
    uint64_t asker; /* an id, as the asker may be gone by the end */
    void (*done)(const Lookup *lookup);
    char *host;
    uint16_t port;
    Status status;
    DialAddress addresses[DIAL_ADDRESSES_MAX];
    size_t count;
    const char *why; /* unless status is OK */
};

/* Calls done on the main worker; for an IP address, before it returns. */
void lookup_start(Cluster *main, const ClusterUrl *url, uint64_t asker,
                  void (*done)(const Lookup *lookup));
