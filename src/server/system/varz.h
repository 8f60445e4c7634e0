/* /varz: the server's own stats and settings. */
#pragma once

#include <stdint.h>

#include "backup/backup_status.h"
#include "bus/bus.h"
#include "cluster/cluster.h"
#include "config/options.h"
#include "front/client/client_options.h"
#include "front/client/clients.h"
#include "front/redis/redis_port.h"
#include "front/s3/s3_port.h"
#include "leafnode/leafnodes.h"
#include "monitor/metrics.h"
#include "server/ocsp/ocsp_peers.h"
#include "server/resolver/account_directory.h"

typedef struct VarzFacts { /* owned by the server; immutable but for what a reload replaces on the
                              main worker */
    const MonitorFacts *monitor;
    const Options *options;       /* the newest */
    const ClientOptions *clients; /* as in use: what INFO says */
    const Pages *pages;
    const BackupStatus *backup;
    const OcspPeers *ocsp_peers;
    const AccountDirectory *directory;
    const RedisPort *redis;                                                   /* NULL: none */
    const S3Port *s3;                                                         /* NULL: none */
    int64_t start_ns;                                                         /* wall */
    uint16_t port, http_port, leaf_port, cluster_port, gateway_port, s3_port; /* as bound */
    uint16_t redis_port;                                                      /* likewise */
} VarzFacts;

/* facts must live on. */
void varz_add_page(Pages *pages, const VarzFacts *facts);
/* The stats of /varz for /metrics, and those of accounts (varz_metrics.c). */
MetricsPart varz_metrics(const VarzFacts *facts);
/* /statsz: the short form that the system account asks for. */
void statsz_add_page(Pages *pages, const VarzFacts *facts);
