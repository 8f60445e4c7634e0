/* A stream has one read replica in each cluster that its config names, and that has none of its
 * voters. The planner chooses their servers. On the catalog's worker. */
#pragma once

#include "catalog/catalog_private.h"

/* The names are valid until the config changes. */
ReadClusters read_placement_wanted(const Catalog *catalog, const Asset *asset);
/* The asset lacks a read replica, or has one that should go. */
bool read_placement_is_due(const Catalog *catalog, const Asset *asset);
/* Moves the read replica on server to another one of its cluster. */
ApiError read_placement_replace(const Catalog *catalog, const Asset *asset, uint32_t server,
                                Assignment *out_next);
