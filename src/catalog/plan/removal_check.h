/* Whether the other servers can take all replicas of some servers. It plans the evacuation with
 * the planner's rules, and changes nothing. On the catalog's worker. */
#pragma once

#include "catalog/catalog_private.h"

/* servers has member numbers. False: out_why names a stream that cannot move, and the reason. It
 * costs O(streams * servers). */
bool removal_check(const Catalog *catalog, const uint32_t *servers, size_t count, Buf *out_why);
