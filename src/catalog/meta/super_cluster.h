/* The catalog of a super-cluster. From the moment that a server of a second cluster joins, it
 * records the cluster of every member. Until then it writes nothing that older releases lack.
 * On the catalog's worker. */
#pragma once

#include "catalog/meta/catalog_cluster.h"

/* The cluster of a member; for 0, an unknown one, or outside a super-cluster, this server's. */
Slice super_cluster_name_of(const Catalog *catalog, uint32_t server);

/* That server has to join by super_cluster_admit. */
bool super_cluster_concerns(const Catalog *catalog, const BootstrapServer *server);
/* For the meta leader: proposes the next entry that lets the server join, or logs why it cannot.
 * level: of its release. */
void super_cluster_admit(Catalog *catalog, Neighbour *neighbour, uint8_t level);
/* The member of another cluster whose name that server has. Such a server does not replace the
 * member, as one of its own cluster would. NULL: there is none. */
const Member *super_cluster_find_namesake(const Catalog *catalog, const BootstrapServer *server);
/* Each second: the meta leader records members that came back in another cluster. */
void super_cluster_tick(Catalog *catalog);
/* RECORD_SERVER_CLUSTER */
void super_cluster_apply(Catalog *catalog, const Record *record);

/* The servers of a cluster, by this server's view. Lost ones count while they are online. */
typedef struct ClusterCount {
    uint32_t members, online;
    uint32_t long_gone; /* members_is_long_gone */
    uint32_t server;    /* an online one, or else any, even a former one; 0: the name is unknown */
} ClusterCount;
ClusterCount super_cluster_count(const Catalog *catalog, Slice cluster);

/* A server of that member's cluster is online. */
bool super_cluster_is_reached(const Catalog *catalog, const Member *member);
/* Error 10118, in the turn's arena, if the stream has a voter in a cluster of which no server is
 * online. That cluster may only be cut off, and still acknowledge writes. */
ApiError super_cluster_check_reach(const Catalog *catalog, const Asset *asset);
/* This checks all streams of an account in that way. */
ApiError super_cluster_check_account(const Catalog *catalog, Slice account);
