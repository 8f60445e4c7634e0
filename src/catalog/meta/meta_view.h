/* MetaView: the meta group as monitoring shows it. Taken on the catalog's worker; a plain value. */
#pragma once

#include "stream/call/group_view.h"

typedef struct MetaView {
    bool is_clustered;    /* else the rest is zero: the server decides alone */
    bool is_removed;      /* from the cluster: its JetStream is disabled */
    bool is_rescued;      /* without servers that have neither come back nor been removed */
    size_t rescue_quorum; /* of a META.RESCUE that waits; 0: none */
    uint8_t level;        /* cluster_level_in_use; 0: not known */
    Slice cluster;
    int64_t led_ns;                       /* wall: since when this server leads, if it does */
    size_t pending;                       /* API requests that wait for a leader */
    uint64_t log_bytes;                   /* of the entries that followers can still be sent */
    GroupView group;                      /* zero while the cluster is being bootstrapped */
    uint64_t reported[REPLICA_PEERS_MAX]; /* the last index that each of group.peers reported */
} MetaView;

void meta_view_take(const Catalog *catalog, MetaView *out_view);

/* This server decides about streams: alone, or as the leader. */
static inline bool meta_view_leads(const MetaView *view) {
    return !view->is_clustered || group_view_leads(&view->group);
}

/* A member of that name; nothing outside of clusters. */
void meta_view_write(Buf *out, const char *member, const MetaView *view);
/* This works like meta_view_write, but a follower lists its peers too, though it does not know how
 * far they are. */
void meta_view_write_with_peers(Buf *out, const char *member, const MetaView *view);
/* This lists the leader and all servers with their lag. A follower goes by their reports, which are
 * up to a second old. */
void meta_view_write_servers(Buf *out, const char *member, const MetaView *view);
