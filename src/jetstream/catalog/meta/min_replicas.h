/* The option min_replicas. A request for fewer replicas leaves their number to the server: a new
 * stream gets the minimum, and an existing one keeps what it has. The meta leader changes the
 * request's config before it checks it, so limits and the catalog's entries see only the result. */
#pragma once

#include "jetstream/catalog/catalog_private.h"

/* For a create, update or restore. existing: NULL for a new stream. The result stays below the
 * minimum where the config, the account's tiers or the number of servers rule that out. */
void min_replicas_apply(const ApiCall *call, const Asset *existing, StreamConfig *config);

/* How many replicas a new stream begins with. Placement cannot choose a server that has not
 * reported since this one started. With the option a majority is enough then, as clients that ask
 * for one replica must not need all servers. repair.c adds the others. */
size_t min_replicas_initial_count(const ApiCall *call, const StreamConfig *config);
