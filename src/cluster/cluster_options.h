/* ClusterOptions: the cluster block of the configuration, as plain data. Slices are borrowed. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "auth/permissions.h"
#include "base/slice.h"
#include "compression/compression.h"
#include "tls/tls_options.h"

/* Where another server of the cluster listens for this one. */
typedef struct ClusterUrl {
    Slice host, user, password; /* user and password empty: those of the block */
    uint16_t port;
} ClusterUrl;

typedef struct ClusterOptions {
    bool is_configured;
    Slice name; /* empty: that of the peers, or a generated one */
    Slice host, advertise;
    int64_t port; /* 0 = no listener, -1 = any */
    const ClusterUrl *routes;
    size_t route_count;
    bool no_advertise; /* clients hear of no servers, this one included */
    bool has_backoff;
    bool retries_writes;     /* write_timeout: retry */
    int64_t connect_retries; /* of servers that are known by gossip only */
    /* What peers must show, and what this server shows when a route's URL has no user. */
    Slice user, password;           /* empty = none; password is plain or bcrypt */
    Slice prev_password;            /* also works; empty = none. With it, both are plain */
    double auth_timeout_s;          /* 0 = default */
    PermissionsOptions permissions; /* publish: what goes to others; subscribe: what comes */
    int64_t ping_interval_ns, ping_max, write_deadline_ns; /* 0 = default */
    Compression compression; /* unless is_configured: COMPRESSION_ACCEPT */
    TlsOptions tls;
} ClusterOptions;
