/* A simulated super-cluster: the servers are in up to three clusters, "east", "west" and "south".
 * The links are the same as within a cluster, as they are in the server. */
#pragma once

#include "cluster_ledger.h"

enum { EAST, WEST, SOUTH, REGIONS };

/* Before world_begin. layout: the first letter of each server's cluster, as in "eeeww". The
 * gateways of each server name all other clusters. */
void regions_lay_out(const char *layout);
/* This lays out five servers by the seed, and the clusters may be far apart. With needs_four, one
 * cluster has enough for three voters and a spare. */
void regions_choose(bool needs_four);
/* At its next start, server n is in that cluster. */
void regions_assign(unsigned n, unsigned region);
/* From now on its gateways name these clusters, a bit each. */
void regions_name(unsigned n, unsigned regions);

/* For cluster_world.c. Without a layout there is one cluster, and no gateway. */
unsigned regions_count_servers_beside(unsigned n);
void regions_configure(unsigned n, JetStreamOptions *options, unsigned workers);

bool regions_are_used(void);
unsigned regions_of(unsigned n);
const char *regions_name_of(unsigned region);
/* From now on, regions_fit_replicas lets each stream fit into both the east and the west. */
void regions_prepare_failovers(void);
/* No more than the largest cluster has servers. */
unsigned regions_fit_replicas(unsigned replicas);
/* Nothing passes between the two clusters; between it and all others. */
void regions_cut(unsigned one, unsigned other);
void regions_cut_off(unsigned region);
/* The next create or update of book names that cluster. */
void regions_place(Book *book, unsigned region);
/* A step of a random run: cuts a cluster off, or moves book, which may be NULL, to another. */
void regions_do_anything(Book *book);

/* All zero on a server that is down, or has no replica of a meta group. */
typedef struct CatalogFacts {
    uint64_t id;
    uint32_t members;  /* also former ones */
    bool has_clusters; /* it records those of its members */
} CatalogFacts;
CatalogFacts regions_catalog_on(unsigned n);

/* For a new or updated stream of a random run: a value for Book.read_replicas. */
const char *regions_any_read_replicas(void);
/* The server of that cluster with a read replica of book, or NOBODY. */
unsigned regions_read_server(const Book *book, unsigned region);
/* The server whose read replica n asks if it cannot answer a plain get itself; else n. */
unsigned regions_server_that_reads(unsigned n, const Book *book);
/* Each other cluster that its leader's config names has one, and no further cluster has. */
bool regions_has_read_replicas(const Book *book, const Stream *led);
/* Fails the seed if a read replica has a vote. */
void regions_check_votes(const Stream *led);

/* The cluster of all its voters; the seed fails if they have none in common. */
unsigned regions_cluster_of(const Book *book);
/* After the last fault: each stream is in one cluster, and in the one that its config names. */
void regions_audit(void);
/* The meta leader restores a stream alone, and then scales or moves it to where it belongs. True:
 * such a change is under way, and some servers or clusters are far apart. Its round trips then take
 * several seconds for each replica. */
bool regions_is_restore_spreading_far(void);
