/* Cluster: membership. It finds, dials and admits the other servers; link.h has what they send each
 * other.
 *
 * The main worker's Cluster listens, and dials the configured routes and the servers that members
 * gossip, until it has a link to each. All handshakes run there; a connection then moves to the
 * worker of its lane. Either side may dial: when two servers dial each other at once, the
 * connection of the one with the lower id stays.
 *
 * With a gateway, the servers of other clusters are members too. They are dialled and admitted on
 * the gateway port. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "cluster/gateway_options.h"
#include "cluster/link.h"
#include "io/offload.h"
#include "tls/tls_codec.h"

/* What this server tells its peers of itself. Lives as long as the server. */
typedef struct ClusterFacts {
    Slice server_id, server_name, version;
    uint16_t ports[LINK_KINDS]; /* where it listens for members; 0 = it does not */
    /* The error for every server that tries to join; empty: servers may join. */
    Slice refusal;
    bool
        has_jetstream; /* may change on the main worker, before cluster_set_urls tells the others */
    size_t max_pending; /* of a link */
    uint64_t write_deadline_ns;
    /* Connections of all kinds are numbered together. On the main worker. */
    uint64_t (*next_id)(void *cookie);
    /* On the main worker: members came or went, or have other URLs; the cluster has that name. */
    void (*on_members)(void *cookie);
    void (*on_name)(void *cookie, Slice name);
    /* On the main worker; may be NULL. A peer's count of that account's connections has changed. */
    void (*on_count)(void *cookie, Slice account);
    /* On the main worker; may be NULL. Another running server has this one's name. */
    void (*on_duplicate)(void *cookie);
    void *cookie;
    Offload *offload; /* hashes passwords */
    Offload *lookups; /* looks up names */
} ClusterFacts;

/* Set-up, for every worker incl. the main one. facts must live on. */
Cluster *cluster_new(Worker *home, const ClusterFacts *facts);
/* After workers_join, before bus_free. NULL-safe. */
void cluster_free(Cluster *cluster);

/* The following run on the main worker, with its Cluster. */

/* Copies the options, at the start and at each reload; the name at the start only. A link ends when
 * the route that it was dialled for is removed, or its cluster is no longer admitted. */
void cluster_configure(Cluster *main, const ClusterOptions *options, const GatewayOptions *gateway);
/* Begins to dial, when the workers run. */
void cluster_start(Cluster *main);
/* Takes fd, which came to the port of that kind. */
void cluster_accept(Cluster *main, LinkKind kind, int fd);
/* "host:port" where clients reach a server: by TCP, by WebSocket; and where leafnodes do. */
enum { CLIENT_URLS, WEBSOCKET_URLS, LEAFNODE_URLS, REDIS_URLS, URL_KINDS };
typedef struct UrlLists {
    const Slice *at[URL_KINDS];
    size_t count[URL_KINDS];
} UrlLists;

/* Copies this server's URLs, which the other members pass on to their clients. */
void cluster_set_urls(Cluster *main, const UrlLists *urls);
/* Which JetStream this server has; 0: none. It keeps only a control link to a member with another
 * one, so no publish reaches both. A server with JetStream opens no lanes before the first call. */
void cluster_set_jetstream_id(Cluster *main, uint64_t id);
/* Tells the peers that this server takes no more clients, so that they stop advertising it. */
void cluster_tell_lame_duck(Cluster *main);
/* Stops dialling and admitting. Then call cluster_close_all on every worker, at least a turn before
 * it quits. */
void cluster_shut_down(Cluster *main);
/* On cluster's worker: closes its links after their outboxes are written. */
void cluster_close_all(Cluster *cluster);
/* This closes only its lanes within the cluster, which are then dialled again. */
void cluster_restart_routes(Cluster *cluster, const char *reason);

/* The cluster's current name. Borrowed until the next turn. */
Slice cluster_name(const Cluster *main);
/* The name is generated, so the server adopts that of its peers. */
bool cluster_name_is_dynamic(const Cluster *main);
/* publish has what is imported, subscribe what is exported. Borrowed until the next turn. */
const PermissionsOptions *cluster_permissions(const Cluster *main);
/* Borrowed until the next turn. */
const GatewayOptions *cluster_gateway_options(const Cluster *main);
/* As it was bound; 0: it is closed. */
uint16_t cluster_port(const Cluster *main, LinkKind kind);
/* Where others reach that port: "host:port"; ":port" when they should take the host that they see;
 * empty when it is closed. In the memory of the turn. */
Slice cluster_own_address(const Cluster *main, LinkKind kind);
/* Other servers of this cluster that this one has a link to. */
size_t cluster_member_count(const Cluster *main);
/* This also counts the servers of other clusters. */
size_t cluster_peer_count(const Cluster *main);
/* How many servers of this cluster the configuration names, this one included, unless they are
 * known to lack JetStream. Routes that lead to the same server count once, and a name counts as its
 * addresses. Never fewer than its linked servers with JetStream. 1 only while no other server of it
 * can have JetStream. */
size_t cluster_named_count(const Cluster *main);
/* The other clusters that may have JetStream, sorted: those that `gateways` names, unless they are
 * known to lack it, and those with a linked server that has it. Borrowed for the turn. */
const Slice *cluster_others_with_jetstream(const Cluster *main, size_t *out_count);
/* What the dials say of the servers that have no link yet. */
typedef struct ClusterDials {
    bool is_connecting; /* a handshake runs, or the first attempt of a route has not ended */
    /* Routes whose last dial was refused or has timed out. Gateways do not count: one may fail
     * while its server is up and about to dial in, or lead to a server without JetStream. */
    unsigned failed;
} ClusterDials;
ClusterDials cluster_dials(const Cluster *main);
/* Whether servers with JetStream may come although cluster_named_count is 1: its routes lead to
 * itself and no other cluster has JetStream, or it has just started and may be the seed of others.
 */
bool cluster_may_have_peers(const Cluster *main);
/* Servers that members have reached for some seconds, and this one has not. */
size_t cluster_missing_link_count(const Cluster *main);
/* Appends a warning that names them, if there are any; after "; " unless out is empty. NULL-safe.
 */
void cluster_write_missing_links(const Cluster *main, Buf *out);
/* Appends the routes that refuse this server's login, separated by commas. NULL-safe. */
void cluster_write_refusing_routes(const Cluster *main, Buf *out);
/* Sets out[peer_index] for each member that says it has no JetStream. */
void cluster_find_without_jetstream(const Cluster *main, bool out[CLUSTER_PEERS_MAX]);
/* Visits the URLs of the cluster's other servers, but for those that leave. Borrowed until the
 * next turn. */
void cluster_each_url(const Cluster *main, unsigned kind, void (*each)(void *cookie, Slice url),
                      void *cookie);
/* Visits the ids of the servers that routes of the configuration have led to. Borrowed for the
 * call. */
void cluster_each_configured(const Cluster *main, void (*each)(void *cookie, Slice id),
                             void *cookie);

/* Visits the configured and gossiped addresses of another cluster. Borrowed for the call. */
void cluster_each_gateway_url(const Cluster *main, Slice cluster,
                              void (*each)(void *cookie, const ClusterUrl *url), void *cookie);

/* A lane for monitoring: all borrowed for the call. */
typedef struct LinkInfo {
    uint64_t id;
    Slice remote_id, remote_name, ip;
    Slice remote_cluster; /* of a gateway */
    Slice via;            /* the server whose tunnel it uses; empty: none */
    uint16_t port;
    unsigned lane;
    bool is_dialled;
    int64_t start_ns;          /* wall */
    uint64_t last_activity_ns; /* monotonic */
    uint64_t rtt_ns;           /* 0 = not known yet */
    size_t pending_bytes;
    Slice compression; /* at which this side writes: "s2_fast", "off" */
    TlsSession tls;    /* version NULL: without TLS */
    LinkCounts counts;
} LinkInfo;

/* On cluster's worker: its lanes for accounts. */
void cluster_each_lane(const Cluster *cluster, LinkKind kind,
                       void (*each)(void *cookie, const LinkInfo *info), void *cookie);

/* Stats of one worker; adds them. */
typedef struct ClusterStats {
    uint64_t lanes;
    LinkCounts counts; /* since the start, of all lanes */
    uint64_t slow_consumers, stale_connections;
} ClusterStats;
void cluster_stats(const Cluster *cluster, LinkKind kind, ClusterStats *out);
/* Adds the messages of the account with that index. NULL-safe. */
void cluster_account_stats(const Cluster *cluster, LinkKind kind, size_t account, LinkCounts *out);
