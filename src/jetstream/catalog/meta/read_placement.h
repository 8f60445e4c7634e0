/* Keeps one read replica of a stream in each cluster that its config names, and that has none of
 * its voters. The meta leader changes the assignment; reassign.h does the rest.
 *
 * It does so only while the stream has a leader and steady voters. When their cluster is lost, a
 * read replica may be the last copy. On the catalog's worker. */
#pragma once

#include "jetstream/catalog/catalog_private.h"

/* The asset lacks a read replica, or has one that should go. */
bool read_placement_is_due(const Catalog *catalog, const Asset *asset);
/* For the meta leader: proposes what can be done about that now. */
void read_placement_repair(Catalog *catalog, Asset *asset);
/* Every few seconds: wakes the assets whose read replica has been offline for minutes. */
void read_placement_sweep(Catalog *catalog);
/* Moves the read replica on server to another one of its cluster. */
ApiError read_placement_replace(const Catalog *catalog, const Asset *asset, uint32_t server,
                                Assignment *out_next);
