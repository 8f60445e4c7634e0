/* The state that a catalog has only in a cluster. Private to catalog/. */
#pragma once

#include "catalog/catalog_private.h"
#include "catalog/meta/bootstrap.h"
#include "catalog/meta/link_watch.h"
#include "catalog/meta/meta_members.h"
#include "catalog/meta/stream_sizes.h"
#include "catalog/meta/unfit.h"
#include "io/clock.h"

/* Without a report for so long, a server is not there. */
#define NEIGHBOUR_SILENCE_NS ((uint64_t)5 * NS_PER_S)
/* Nothing is decided for so long after a server has come, as more may be about to. */
#define NEIGHBOURS_QUIET_NS ((uint64_t)700 * NS_PER_MS)

enum { NEIGHBOURS_MAX = META_REPLICAS_MAX };

typedef struct Neighbour {
    BootstrapServer facts; /* its name and cluster name are owned */
    uint64_t heard_ns;
    bool has_begun;                           /* it has a replica of its cluster's meta group */
    bool has_leader;                          /* of that group */
    bool is_refused, is_foreign, is_outdated; /* the log has said so */
} Neighbour;

struct CatalogCluster {
    Catalog *catalog;
    struct RestorePoints *restore_points;
    struct ClusterHistory *history;
    struct MembershipWait *membership_wait;
    struct ArchiveWatch *archives;
    struct OwnReport *own_report;
    struct RedisMaster *redis_master;
    Timer timer;
    Neighbour all[NEIGHBOURS_MAX];
    size_t count;
    uint64_t alone_since_ns, newest_ns; /* when the last of them came */
    uint64_t store;
    OwnDisk disk;
    LinkWatch links;
    struct LinkProbes *link_probes;
    SizeReports sizes;
    uint64_t
        single_id; /* JetStreamIdentity.id of a single server, and of the cluster it bootstraps */
    StoreFate store_fate;
    Buf trouble;          /* catalog_write_join_trouble at the last tick */
    uint64_t warning_ns;  /* when that is logged next */
    uint64_t level_index; /* of the last proposal of a level, or of a member that lacks ours */
    uint8_t logged_level; /* jetstream_allowed_level at the last tick */
    bool is_promising, is_beginning;
    bool is_repeating; /* the server ended, or lost it, between its promise and the replica */
};

static inline bool neighbour_is_online(const CatalogCluster *cluster, const Neighbour *other) {
    return cluster->catalog->js->home->now_ns - other->heard_ns < NEIGHBOUR_SILENCE_NS;
}

static inline LinkState catalog_links_of(const Catalog *catalog, uint32_t server) {
    return catalog->cluster ? link_watch_state(&catalog->cluster->links, server) : LINK_GOOD;
}

/* catalog_join.c */
/* Logs why the server has not joined, and gives up a meta group that has to yield. */
void join_tick(CatalogCluster *cluster);
/* Tells the links which JetStream this server has. In set-up too. */
void join_announce(const CatalogCluster *cluster);
/* Another JetStream is online, and this one must not grow. */
bool join_is_outnumbered(const CatalogCluster *cluster);
/* Gives up a meta group without streams, in favour of the JetStream of that server. */
void join_yield(CatalogCluster *cluster, Slice name);
/* Some members are in a cluster that this server's gateway does not know, and another server knows
 * more clusters: a hub, which is the better meta leader. */
bool join_is_spoke(const CatalogCluster *cluster);

/* catalog_neighbours.c */
BootstrapServer neighbours_own_facts(const CatalogCluster *cluster);
/* The facts of those that are online; returns how many. */
size_t neighbours_list_online(const CatalogCluster *cluster, BootstrapServer out[NEIGHBOURS_MAX]);
/* Proposes that a server joins. Of two such entries the first counts. */
void neighbours_propose_member(Catalog *catalog, Slice name, uint64_t store);
void neighbour_done(Neighbour *neighbour);
/* Sends CATALOG_REPORT to all servers. */
void neighbours_tell_report(const CatalogCluster *cluster);
void neighbours_on_report(CatalogCluster *cluster, Slice name, Slice body);
/* This server has a replica of a meta group, or streams. */
bool neighbours_has_own_jetstream(const CatalogCluster *cluster);
/* That server has reported another JetStream, whose numbers of servers and groups mean others. */
bool neighbour_is_foreign(const CatalogCluster *cluster, const Neighbour *other);
/* That server is foreign, or it has the name of a member of another cluster. */
bool neighbours_is_foreign(const CatalogCluster *cluster, Slice name);

/* catalog_promise.c */
/* A random id for a meta group. */
uint64_t promise_new_id(const CatalogCluster *cluster);
/* Sends CATALOG_INVITE, with the members that this server knows. */
void promise_invite(const CatalogCluster *cluster, Slice name);
void promise_on_invite(CatalogCluster *cluster, Slice body);
/* For a server without a promise: it bootstraps a cluster if it is its turn. */
void promise_consider_bootstrap(CatalogCluster *cluster);
/* A promise leads to a replica of the meta group, or is given up. */
void promise_judge(CatalogCluster *cluster);
/* On a member without a replica of the catalog, this says that the log has entries of the meta
 * group, and has lost the first note of that replica. */
bool promise_has_lost_creation(const Catalog *catalog);
/* For a member: yields if the other founders have begun without it. */
void promise_check_founders(CatalogCluster *cluster);
