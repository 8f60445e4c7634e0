/* GatewayOptions: the gateway block of the configuration, as plain data. Slices are borrowed. */
#pragma once

#include "cluster/cluster_options.h"

/* An entry of `gateways`. One may name this server's own cluster, which is not dialled. */
typedef struct GatewayRemote {
    Slice name;
    const ClusterUrl *urls;
    size_t url_count;
    TlsOptions tls; /* for dialling that cluster; unless is_set: that of the block */
} GatewayRemote;

typedef struct GatewayOptions {
    /* What the block has in common with a cluster block; no routes or permissions. Its port is 0
     * on a server without a gateway. */
    ClusterOptions link;
    GatewayRemote *remotes;
    size_t remote_count;
    bool rejects_unknown; /* clusters that remotes does not name */
} GatewayOptions;

/* Whether `gateways` names a cluster other than this server's. */
static inline bool gateway_names_others(const GatewayOptions *options) {
    for (size_t i = 0; i < options->remote_count && options->link.port != 0; i++)
        if (!slice_equal(options->remotes[i].name, options->link.name))
            return true;
    return false;
}
