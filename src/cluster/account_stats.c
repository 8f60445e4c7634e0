/* What an account has sent to the other servers, and received from them. */
#include "cluster/cluster_private.h"
#include "cluster/peer_private.h"

void cluster_account_stats(const Cluster *cluster, LinkKind kind, size_t account, LinkCounts *out) {
    const LinkHandler *handler = cluster ? cluster->by_type[FRAME_MESSAGE] : NULL;
    const PeerPorts *ports = handler ? handler->cookie : NULL;

    if (!ports || account >= ports->account_count || !ports->accounts[account])
        return;
    const LinkCounts *counts = &ports->accounts[account]->counts[kind];
    out->in_msgs += counts->in_msgs;
    out->in_bytes += counts->in_bytes;
    out->out_msgs += counts->out_msgs;
    out->out_bytes += counts->out_bytes;
}
