/* The option min_replicas. A request for fewer replicas leaves their number to the server: a new
 * stream gets the minimum, and an existing one keeps what it has. The meta leader changes the
 * request's config before it checks it, so limits and the catalog's entries see only the result. */
#pragma once

#include "catalog/catalog_private.h"

/* For a create, update or restore. existing: NULL for a new stream. The result stays below the
 * minimum where the config, the account's tiers or the number of servers rule that out. */
void min_replicas_apply(const ApiCall *call, const Asset *existing, StreamConfig *config);

/* How many replicas a new or scaled stream begins with, in the cluster of that server. Placement
 * cannot choose a server that is evacuated, or has not reported since this one started. A majority
 * is enough then, and a repair adds the others. With the option that also holds for servers that
 * have yet to join, as clients that ask for one replica must not need all servers. For a member. */
size_t min_replicas_initial_count(const Catalog *catalog, uint32_t server,
                                  const StreamConfig *config);
