/* Cluster: the servers that share clients' messages with this one. What they send each other is in
 * link.h; here is who they are.
 *
 * The main worker's Cluster listens, dials the routes of the configuration and those that members
 * tell of, until it has a link to each. All handshakes are there; an agreed connection moves to the
 * worker of its lane. Either side may have dialled: of two servers that dial each other at once,
 * the connection of the one with the lower id stays. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "cluster/cluster_options.h"
#include "cluster/link.h"
#include "io/offload.h"

/* The server, as others shall know it. Lives as long as the server. */
typedef struct ClusterFacts {
    Slice server_id, server_name, version;
    uint16_t port; /* where it listens for members; 0 = it does not */
    /* Why nobody can join this server, in words for whoever tries; empty: all can. */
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
    /* There too; may be NULL. Another server has more or fewer connections of that account. */
    void (*on_count)(void *cookie, Slice account);
    void *cookie;
    Offload *offload; /* looks up names */
} ClusterFacts;

/* Set-up, for every worker incl. the main one. facts must live on. */
Cluster *cluster_new(Worker *home, const ClusterFacts *facts);
/* After workers_join, before bus_free. NULL-safe. */
void cluster_free(Cluster *cluster);

/* The following: on the main worker, with its Cluster. */

/* At the start and by each reload; copies. The name is taken at the start only. A link that was
 * dialled for a route ends when that is gone. */
void cluster_configure(Cluster *main, const ClusterOptions *options);
/* Workers run: begins to dial. */
void cluster_start(Cluster *main);
/* Takes fd. */
void cluster_accept(Cluster *main, int fd);
/* "host:port" where clients reach a server: by TCP, by WebSocket; and where leafnodes do. */
enum { CLIENT_URLS, WEBSOCKET_URLS, LEAFNODE_URLS, URL_KINDS };
typedef struct UrlLists {
    const Slice *at[URL_KINDS];
    size_t count[URL_KINDS];
} UrlLists;

/* Of this server, for the other members to tell their clients. Copies. */
void cluster_set_urls(Cluster *main, const UrlLists *urls);
/* The server takes no more clients: others stop to name it. */
void cluster_tell_lame_duck(Cluster *main);
/* No more dialling, nobody is let in any more. Then cluster_close_all on every worker, a turn at
 * least before it quits. */
void cluster_shut_down(Cluster *main);
/* On cluster's worker: what was sent still goes. */
void cluster_close_all(Cluster *cluster);
/* The same, and they begin anew. */
void cluster_restart_lanes(Cluster *cluster, const char *reason);

/* Its name now. Borrowed until the next turn. */
Slice cluster_name(const Cluster *main);
/* It was made up, and gives way to that of others. */
bool cluster_name_is_dynamic(const Cluster *main);
/* Other servers that this one has a link to. */
size_t cluster_member_count(const Cluster *main);
/* That the configuration names, with this one, unless they are known to lack JetStream. Routes that
 * lead to the same server count once. 1 only while no other server can have JetStream. */
size_t cluster_named_count(const Cluster *main);
/* Sets out[peer_index] for each member that says it has no JetStream. */
void cluster_find_without_jetstream(const Cluster *main, bool out[CLUSTER_PEERS_MAX]);
/* Of all other servers, but for those that leave. Borrowed until the next turn. */
void cluster_each_url(const Cluster *main, unsigned kind, void (*each)(void *cookie, Slice url),
                      void *cookie);

/* A lane for monitoring: all borrowed for the call. */
typedef struct LinkInfo {
    uint64_t id;
    Slice remote_id, remote_name, ip;
    uint16_t port;
    unsigned lane;
    bool is_dialled, is_configured; /* a route of the configuration leads there */
    int64_t start_ns;               /* wall */
    uint64_t last_activity_ns;      /* monotonic */
    uint64_t rtt_ns;                /* 0 = not known yet */
    size_t pending_bytes;
    LinkCounts counts;
} LinkInfo;

/* On cluster's worker: its lanes. */
void cluster_each_lane(const Cluster *cluster, void (*each)(void *cookie, const LinkInfo *info),
                       void *cookie);

/* Stats of one worker; adds them. */
typedef struct ClusterStats {
    uint64_t lanes;
    LinkCounts counts; /* since the start, of all lanes */
    uint64_t slow_consumers, stale_connections;
} ClusterStats;
void cluster_stats(const Cluster *cluster, ClusterStats *out);
