/* The level of a cluster. Once all members offer REGIONS_LEVEL or more, the meta leader commits the
 * lowest offer to the catalog. Only then is it used (jetstream_has_level), and from then on servers
 * that offer less are refused. On the catalog's worker. */
#pragma once

#include "catalog/meta/catalog_cluster.h"

/* What this server reports: the level of its release, unless max_cluster_level holds it back. */
uint8_t cluster_level_offered(const Catalog *catalog);
/* The highest level that the cluster uses. */
uint8_t cluster_level_in_use(const Catalog *catalog);

/* Each second: also logs what max_cluster_level does. */
void cluster_level_tick(Catalog *catalog);
/* The meta leader proposes a higher level if all members offer it. Call it before the calls that
 * wait for a leader or a report, so that a new cluster has its level before its first stream. */
void cluster_level_consider(Catalog *catalog);
/* For the meta leader. True: it has taken call, and runs it again when the new cluster has its
 * first level. Without that, a stream would miss the defaults that need one. */
bool cluster_level_delays(Catalog *catalog, ApiCall *call);
/* Whether entries of that type commit a level. */
bool cluster_level_is_entry(RecordType type);
void cluster_level_apply(Catalog *catalog, const Record *record);
/* An entry or a saved state has that level. */
void cluster_level_raise(Catalog *catalog, uint8_t level);

/* A member, or a server that wants to be one, has reported that level. True: it counts as offline,
 * and its replicas are not heard. */
bool cluster_level_refuses(Catalog *catalog, Neighbour *neighbour, uint8_t level);
/* For the meta leader, before it proposes a member. False: not now, as a higher level is on its
 * way. */
bool cluster_level_admits(Catalog *catalog, uint8_t level);
